//! Stands in for the crate of this name, with which openraft puts a span around many of its
//! functions. Walrus has no spans, and the code for these is slow to build.

use proc_macro::TokenStream;

/// Leaves the function as it is.
#[proc_macro_attribute]
pub fn instrument(_arguments: TokenStream, function: TokenStream) -> TokenStream {
    function
}
