//! Lists, describes and deletes consumer groups, and deletes their offsets.

mod consumer_describe;
mod delete;
mod describe;
mod list;

pub(crate) use self::{
    consumer_describe::consumer_describe,
    delete::{delete, delete_offsets},
    describe::describe,
    list::list,
};
