//! The bounds for asynchronous functions that borrow their first arguments.
//!
//! `AsyncFn` cannot require that the future is `Send`, which the runtime needs. These two traits can, and every `async fn` with
//! fitting arguments has them.

/// An `async fn(&Owner, In) -> Out`.
pub trait Handler<'a, Owner: 'a, In, Out>:
    Fn(&'a Owner, In) -> <Self as Handler<'a, Owner, In, Out>>::Reply + Copy + Send + Sync + 'static
{
    /// Its future.
    type Reply: Future<Output = Out> + Send + 'a;
}

impl<'a, Owner: 'a, In, Out, Function, Reply> Handler<'a, Owner, In, Out> for Function
where
    Function: Fn(&'a Owner, In) -> Reply + Copy + Send + Sync + 'static,
    Reply: Future<Output = Out> + Send + 'a,
{
    type Reply = Reply;
}

/// An `async fn(&Owner, &Context, In) -> Out`.
pub trait HandlerWith<'a, Owner: 'a, Context: 'a, In, Out>:
    Fn(&'a Owner, &'a Context, In) -> <Self as HandlerWith<'a, Owner, Context, In, Out>>::Reply
    + Copy
    + Send
    + Sync
    + 'static
{
    /// Its future.
    type Reply: Future<Output = Out> + Send + 'a;
}

impl<'a, Owner: 'a, Context: 'a, In, Out, Function, Reply> HandlerWith<'a, Owner, Context, In, Out> for Function
where
    Function: Fn(&'a Owner, &'a Context, In) -> Reply + Copy + Send + Sync + 'static,
    Reply: Future<Output = Out> + Send + 'a,
{
    type Reply = Reply;
}
