//! The tests of this crate that use only its public interface. They are one program, because each program is linked separately.

mod job_files;
