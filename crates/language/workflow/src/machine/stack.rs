//! Provides a stack that is large enough for all values and expressions within the limits.

use std::io;

/// Size of the stack. Only the part in use occupies memory.
pub const STACK_BYTES: usize = 64 * 1024 * 1024;

/// Runs `work` on a thread with a large stack and waits for it. A panic is propagated to the caller.
pub fn on_big_stack<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new()
            .name("workflow".to_owned())
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, work)?;
        thread.join().or_else(|panic| std::panic::resume_unwind(panic))
    })
}
