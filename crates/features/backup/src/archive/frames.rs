//! A stream of bytes as frames: a length, the content, and a tag. The tag is that of AES-256-GCM, or a checksum in an
//! unencrypted archive.
//!
//! Invariant: a tag covers the header, the number of its frame, and whether it is the last one. So a reader detects changed,
//! swapped and missing frames, and returns no byte of them.

use std::io::{self, Cursor, Read, Write};

use aws_lc_rs::aead::{Aad, LessSafeKey, Nonce};
use fleet_core::Digest;

/// Most content of a frame.
const CONTENT_BYTES_MAX: usize = 64 * 1024;
const TAG_BYTES: usize = 16;
/// Marks the length of the last frame.
const LAST: u32 = 1 << 31;

/// Creates and checks the tags of one archive, in order. Each archive has its own key, so a counter is a safe nonce.
pub(super) struct Seal {
    header: Digest,
    key: Option<LessSafeKey>,
    frames: u64,
}

impl Seal {
    pub(super) fn new(header: Digest, key: Option<LessSafeKey>) -> Self {
        Self { header, key, frames: 0 }
    }

    pub(super) fn is_encrypting(&self) -> bool {
        self.key.is_some()
    }

    /// The nonce and the associated data of the next frame.
    fn next(&mut self, length: u32) -> (Nonce, Vec<u8>) {
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.frames.to_be_bytes());
        self.frames += 1;
        (Nonce::assume_unique_for_key(nonce), [&self.header.0[..], &nonce, &length.to_be_bytes()].concat())
    }

    /// Encrypts the content of a frame and appends its tag.
    fn close(&mut self, length: u32, frame: &mut Vec<u8>) -> io::Result<()> {
        let (nonce, context) = self.next(length);
        let Some(key) = &self.key else {
            let tag = checksum(&context, frame);
            frame.extend_from_slice(&tag.0[..TAG_BYTES]);
            return Ok(());
        };
        key.seal_in_place_append_tag(nonce, Aad::from(context), frame).map_err(|_| io::Error::other("cannot encrypt"))
    }

    /// Reverses [`Self::close`].
    fn open(&mut self, length: u32, frame: &mut Vec<u8>) -> io::Result<()> {
        let ((nonce, context), content_bytes) = (self.next(length), frame.len() - TAG_BYTES);
        let is_intact = match &self.key {
            Some(key) => key.open_in_place(nonce, Aad::from(context), frame).is_ok(),
            None => checksum(&context, &frame[..content_bytes]).0[..TAG_BYTES] == frame[content_bytes..],
        };
        frame.truncate(content_bytes);
        if is_intact { Ok(()) } else { Err(io::Error::other(format!("frame {} has a wrong checksum", self.frames))) }
    }
}

fn checksum(context: &[u8], content: &[u8]) -> Digest {
    Digest::of(&[context, content].concat())
}

/// Writes frames to a file.
pub(super) struct FrameWriter<W> {
    file: W,
    seal: Seal,
    content: Vec<u8>,
}

impl<W: Write> FrameWriter<W> {
    pub(super) fn new(file: W, seal: Seal) -> Self {
        Self { file, seal, content: Vec::new() }
    }

    pub(super) fn finish(mut self) -> io::Result<W> {
        self.write_frame(LAST).map(|()| self.file)
    }

    fn write_frame(&mut self, mark: u32) -> io::Result<()> {
        let mut frame = std::mem::take(&mut self.content);
        let length = u32::try_from(frame.len()).map_err(io::Error::other)? | mark;
        self.seal.close(length, &mut frame)?;
        self.file.write_all(&length.to_be_bytes())?;
        self.file.write_all(&frame)
    }
}

impl<W: Write> Write for FrameWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.content.len() == CONTENT_BYTES_MAX {
            self.write_frame(0)?;
        }
        let taken = bytes.len().min(CONTENT_BYTES_MAX - self.content.len());
        self.content.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Reads the content of the frames in a file.
pub(super) struct FrameReader<R> {
    file: R,
    seal: Seal,
    content: Cursor<Vec<u8>>,
    is_last: bool,
}

impl<R: Read> FrameReader<R> {
    pub(super) fn new(file: R, seal: Seal) -> Self {
        Self { file, seal, content: Cursor::default(), is_last: false }
    }

    fn read_frame(&mut self) -> io::Result<()> {
        let mut length = [0; 4];
        self.fill(&mut length)?;
        let length = u32::from_be_bytes(length);
        let content_bytes = (length & !LAST) as usize;
        if content_bytes > CONTENT_BYTES_MAX {
            return Err(io::Error::other(format!("a frame claims {content_bytes} bytes")));
        }
        let mut frame = vec![0; content_bytes + TAG_BYTES];
        self.fill(&mut frame)?;
        self.seal.open(length, &mut frame)?;
        let is_last = length & LAST != 0;
        if is_last && self.file.read(&mut [0])? > 0 {
            return Err(io::Error::other("it has bytes after its end"));
        }
        (self.content, self.is_last) = (Cursor::new(frame), is_last);
        Ok(())
    }

    fn fill(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.file.read_exact(bytes).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => io::Error::other("it is truncated"),
            _ => error,
        })
    }
}

impl<R: Read> Read for FrameReader<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.content.read(bytes)?;
            if count > 0 || self.is_last || bytes.is_empty() {
                return Ok(count);
            }
            self.read_frame()?;
        }
    }
}
