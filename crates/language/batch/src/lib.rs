//! Turns the data that a person adds to a queue into the inputs of jobs. `fleetctl` and the web UI both use it.
//!
//! Each item starts work, so nothing is guessed: an item is exactly what the data says, or it is refused with its line and
//! field. The data passes three steps:
//!
//! 1. `source` recognizes the format, and yields JSON values or the rows of a table.
//! 2. [`Schema`] converts the cells of a row to the types that the workflow expects, and validates each input.
//! 3. [`Items`] checks sizes and references. It keeps the original values, and recognizes rows that were downloaded.
//!
//! It opens no file and sends nothing. JSON Lines and CSV are read in parts, so they can have any length.

mod batch;
mod cell;
mod date;
mod entry;
mod items;
mod json;
mod loss;
mod notation;
mod options;
mod preview;
mod rows;
mod schema;
mod shape;
mod source;

pub use batch::Batch;
pub use entry::{Entry, Problem, Refusal, bad_rows};
pub use fleet_tables::batch_rows::Item;
pub use fleet_tables::notation::date::DateOrder;
pub use items::Items;
pub use loss::in_json as json_losses;
pub use options::{Format, Options, Spelling};
pub use preview::Preview;
pub use schema::{Schema, SchemaError, unchecked};
pub use source::Layout;
