//! Recognizes text in images.

mod hocr;
mod tesseract;

pub(crate) use hocr::Word;
pub(crate) use tesseract::{Segmentation, obstacle, words};
