//! The declaration of an operation, with the types of its input and output.

use std::ops::Deref;

use fleet_core::Error;
use fleet_protocol::methods::{Method, Remote};
use futures_util::TryFutureExt;
use futures_util::future::BoxFuture;

use crate::calls::Calls;

/// The HTTP method of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Reads.
    Get,
    /// Creates or controls.
    Post,
    /// Creates or replaces.
    Put,
    /// Changes what the body names.
    Patch,
    /// Deletes.
    Delete,
}

/// What is known about an operation without its types.
#[derive(Clone, Copy, Debug)]
pub struct Declaration {
    /// The name; also that of the command of `fleetctl` that does the same.
    pub name: &'static str,
    /// The main RPC. Its rules say who may call it.
    pub method: Method,
    /// The RPCs with other actions that every request also needs.
    pub further: &'static [Method],
    /// The HTTP method.
    pub verb: Verb,
    /// The path below the prefix, with names in braces.
    pub path: &'static str,
    /// One sentence for the documentation.
    pub summary: &'static str,
    /// Whether it calls all sites unless one is selected.
    pub is_at_all_sites: bool,
    /// Whether `fleetctl` has a command of this name.
    pub has_command: bool,
}

impl Declaration {
    /// Whether another site can run it; see [`Calls::at_site`].
    pub fn is_for_sites(&self) -> bool {
        self.method.rules().remote == Remote::Allowed
    }

    /// Whether the caller of `calls` may run it.
    ///
    /// # Errors
    /// `Unauthenticated` or `PermissionDenied`.
    pub fn check(&self, calls: &Calls) -> Result<(), Error> {
        calls.check(self.method)
    }

    /// The command that does the same, if there is one.
    pub fn command(&self) -> Option<String> {
        self.has_command.then(|| format!("fleetctl {}", self.name))
    }

    /// The name as one word, for programs.
    pub fn id(&self) -> String {
        self.name.replace([' ', '-'], "_")
    }

    pub(crate) const fn also_calling(self, further: &'static [Method]) -> Self {
        Self { further, ..self }
    }

    pub(crate) const fn at_all_sites(self) -> Self {
        Self { is_at_all_sites: true, ..self }
    }

    pub(crate) const fn without_command(self) -> Self {
        Self { has_command: false, ..self }
    }
}

/// An operation that takes an `Input` and returns an `Output`.
pub struct Operation<Input, Output> {
    /// Its name, RPC and route.
    pub declaration: Declaration,
    pub(crate) run: fn(Calls, Input) -> BoxFuture<'static, Result<Output, Error>>,
}

impl<Input, Output: 'static> Operation<Input, Output> {
    /// Runs it for the caller of `calls`.
    ///
    /// # Errors
    /// Those of a request to its path.
    pub fn call(&self, calls: Calls, input: Input) -> BoxFuture<'static, Result<Output, Error>> {
        let reword = calls.rewording();
        match calls.admit(self.method) {
            Ok(()) => Box::pin((self.run)(calls, input).map_err(reword)),
            Err(refusal) => Box::pin(async { Err(refusal) }),
        }
    }
}

impl<Input, Output> Clone for Operation<Input, Output> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Input, Output> Copy for Operation<Input, Output> {}

impl<Input, Output> Deref for Operation<Input, Output> {
    type Target = Declaration;

    fn deref(&self) -> &Declaration {
        &self.declaration
    }
}

/// Declares the operations of a noun: a constant for each, and `all` for the [table](crate::all). The comment is the summary.
///
/// ```text
/// /// Change rules of a queue
/// SET: Change => Queue = "queue set", FleetPutQueue, Patch "/queues/{queue}", set;
/// ```
///
/// After the function, a row may name methods of [`Declaration`] that adjust it, such as `at_all_sites` or `without_command`.
macro_rules! operations {
    ($(
        #[doc = $summary:literal]
        $constant:ident: $input:ty => $output:ty =
            $name:literal, $method:ident, $verb:ident $path:literal, $run:expr $(, $adjust:ident $(($argument:expr))?)*;
    )+) => {
        $(
            #[doc = $summary]
            pub const $constant: $crate::Operation<$input, $output> = $crate::Operation {
                declaration: $crate::Declaration {
                    name: $name,
                    method: fleet_protocol::methods::Method::$method,
                    further: &[],
                    verb: $crate::Verb::$verb,
                    path: $path,
                    summary: $summary.trim_ascii_start(),
                    is_at_all_sites: false,
                    has_command: true,
                }$(.$adjust($($argument)?))*,
                run: |calls, input| {
                    let run = $run;
                    Box::pin(run(calls, input))
                },
            };
        )+

        pub(crate) fn all() -> Vec<$crate::AnyOperation> {
            vec![$($constant.into()),+]
        }
    };
}

pub(crate) use operations;
