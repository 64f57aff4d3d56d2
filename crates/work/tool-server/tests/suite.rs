//! Tests of the toolkit. They form one program, which links faster than many.

mod files;
