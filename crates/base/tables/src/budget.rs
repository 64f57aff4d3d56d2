//! Bounds the memory that a file can claim. Compression, shared strings and repeated cells let a small file stand for
//! a huge table, so the size of the file is no bound.

use crate::{CELLS_MAX, Error, Options};

/// Most bytes of text, and of uncompressed parts, in a file that may have [`CELLS_MAX`] cells.
const EXPANDED_BYTES_MAX: u64 = 512 << 20;
/// How many empty cells a file may have for each allowed cell, in formats whose parser allocates them.
const BLANKS_PER_CELL: usize = 3;

/// The limits for a file, and how much of them is used.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    pub(crate) cells_max: usize,
    pub(crate) bytes_max: usize,
    cells: usize,
    bytes: usize,
}

impl Budget {
    pub(crate) fn new(options: &Options) -> Self {
        let cells_max = options.cells_max.map_or(CELLS_MAX, |cells| cells.min(CELLS_MAX));
        let bytes_max = (EXPANDED_BYTES_MAX * cells_max as u64 / CELLS_MAX as u64) as usize;
        Self { cells_max, bytes_max, cells: 0, bytes: 0 }
    }

    /// The budget for a parser that allocates the whole rectangle around the cells of each sheet.
    pub(crate) fn with_blanks(self) -> Self {
        Self { cells_max: self.cells_max * (1 + BLANKS_PER_CELL), ..self }
    }

    pub(crate) fn spend(&mut self, cells: usize, bytes: usize) -> Result<(), Error> {
        (self.cells, self.bytes) = (self.cells.saturating_add(cells), self.bytes.saturating_add(bytes));
        if self.cells > self.cells_max {
            return Err(self.too_many_cells());
        }
        if self.bytes > self.bytes_max {
            return Err(Error::invalid(format!("it expands to more than {} bytes; split it", self.bytes_max)));
        }
        Ok(())
    }

    pub(crate) fn too_many_cells(&self) -> Error {
        Error::invalid(format!("it has more than {} cells; split it", self.cells_max))
    }
}
