//! Pixels of the screen or of a PNG file.

use std::io::Cursor;
use std::path::Path;

use fleet_tool_server::files::{CONTENT_BYTES_MAX, disk};
use png::{ColorType, Compression, Decoder, Encoder, EncodingError, Transformations};

use super::problem::Step;

/// The most pixels of an image to look for.
const PIXELS_MAX: u64 = 3840 * 2160;
pub(crate) const PIXEL_BYTES: usize = 4;

#[derive(PartialEq, Eq)]
pub(crate) struct Picture {
    pub(crate) width: usize,
    pub(crate) height: usize,
    /// Blue, green, red and opacity of each pixel, row by row. On the screen, the opacity has no meaning.
    pub(crate) bytes: Vec<u8>,
}

impl Picture {
    pub(crate) fn read(path: &Path) -> Step<Self> {
        let damaged = |error| disk::refuse("read", path, format!("it is not a valid PNG file: {error}"));
        let mut decoder = Decoder::new(Cursor::new(disk::read(path, CONTENT_BYTES_MAX)?));
        decoder.set_transformations(Transformations::normalize_to_color8());
        let mut reader = decoder.read_info().map_err(damaged)?;
        let (width, height) = reader.info().size();
        let Some(size) = reader.output_buffer_size().filter(|_| u64::from(width) * u64::from(height) <= PIXELS_MAX)
        else {
            return Err(disk::refuse("read", path, format!("it has more than {PIXELS_MAX} pixels")).into());
        };
        let mut samples = vec![0; size];
        let frame = reader.next_frame(&mut samples).map_err(damaged)?;
        let pixels =
            samples[..frame.buffer_size()].chunks_exact(frame.color_type.samples()).flat_map(|pixel| match *pixel {
                [red, green, blue, opacity] => [blue, green, red, opacity],
                [red, green, blue] => [blue, green, red, u8::MAX],
                [gray, opacity] => [gray, gray, gray, opacity],
                _ => [pixel[0], pixel[0], pixel[0], u8::MAX],
            });
        Ok(Self { width: frame.width as usize, height: frame.height as usize, bytes: pixels.collect() })
    }

    pub(crate) fn to_png(&self) -> Result<Vec<u8>, EncodingError> {
        let mut samples = Vec::with_capacity(self.width * self.height * 3);
        for pixel in self.bytes.as_chunks::<PIXEL_BYTES>().0 {
            samples.extend_from_slice(&[pixel[2], pixel[1], pixel[0]]);
        }
        let mut file = Vec::new();
        let mut encoder = Encoder::new(&mut file, self.width as u32, self.height as u32);
        encoder.set_color(ColorType::Rgb);
        encoder.set_compression(Compression::Fast);
        let mut writer = encoder.write_header()?;
        writer.write_image_data(&samples)?;
        writer.finish()?;
        Ok(file)
    }

    /// Whether `part` has the same pixels as this picture at `x` and `y`.
    pub(crate) fn shows(&self, part: &Self, x: usize, y: usize) -> bool {
        let mut rows = part.bytes.chunks_exact(part.width * PIXEL_BYTES).enumerate();
        rows.all(|(row, bytes)| self.bytes[((y + row) * self.width + x) * PIXEL_BYTES..].starts_with(bytes))
    }
}
