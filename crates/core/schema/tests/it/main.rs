//! The three formats. `tests/interop/schemas` holds them against other implementations.

mod avro_files;
mod avro_round_trip;
mod avro_values;
mod compatibility;
mod hostile;
mod identity;
mod json_schema;
mod protobuf;
mod records;
mod samples;
