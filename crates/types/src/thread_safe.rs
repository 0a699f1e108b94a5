//! Structs whose `Send` and `Sync` the compiler checks once.
//!
//! The compiler derives both from the fields, at each task and request handler that refers to a
//! struct. For the large structs of a node that was half of the time that `walrusd` took to check.

/// Defines a struct without generics, and implements `Send` and `Sync` for it.
///
/// A field that lacks one of them does not compile:
///
/// ```compile_fail,E0277
/// walrus_types::thread_safe! {
///     struct Counter {
///         count: std::cell::Cell<u8>,
///     }
/// }
/// ```
#[macro_export]
macro_rules! thread_safe {
    (
        $(#[$attribute:meta])*
        $visible:vis struct $name:ident {
            $($(#[$of_field:meta])* $field_visible:vis $field:ident: $type:ty,)*
        }
    ) => {
        $(#[$attribute])*
        $visible struct $name {
            $($(#[$of_field])* $field_visible $field: $type,)*
        }

        #[expect(unsafe_code, reason = "the compiler's own rule, checked once")]
        const _: () = {
            const fn is_thread_safe<T: Send + Sync>() {}
            $(is_thread_safe::<$type>();)*

            // SAFETY: every field is `Send`, as checked above, so the compiler would derive this.
            unsafe impl Send for $name {}
            // SAFETY: every field is `Sync`, as checked above, so the compiler would derive this.
            unsafe impl Sync for $name {}
        };
    };
}
