//! `walrusctl` against real nodes. One program, because cargo runs programs in turn.

mod api;
mod bucket;
mod client;
mod cluster;
mod completions;
mod context;
mod ecosystem;
mod event;
mod forming;
mod gc;
mod group;
mod history;
mod life;
mod operations;
mod playbook;
mod playbook_run;
mod playbook_runs;
mod records;
mod reference;
mod search;
mod shell;
mod single;
mod tool;
mod topic;
mod unsafe_seal;
