//! The floor of the benchmarks: a server that only reads a Produce request, writes it, flushes and
//! responds. It checks nothing, and nothing can be read from it.
//!
//! Each connection has a thread. Requests that have arrived together share a flush.

use std::{
    fs::File,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::PathBuf,
    sync::atomic::{AtomicU64, Ordering},
    thread,
};

use anyhow::{Context as _, Result, bail, ensure};
use bytes::{Buf as _, BufMut as _};
use clap::Args;

const FILE_BYTES: u64 = 256 << 20;
const BUFFER_BYTES: usize = 2 << 20;
const PAGE_BYTES: usize = 4096;
const PARTITIONS_MAX: i32 = 1000;

const PRODUCE: i16 = 0;
const METADATA: i16 = 3;
const API_VERSIONS: i16 = 18;
const INIT_PRODUCER_ID: i16 = 22;
/// The one version of each request: the last ones without tagged fields that Java's client knows.
const VERSIONS: [(i16, i16); 4] =
    [(PRODUCE, 7), (METADATA, 4), (API_VERSIONS, 0), (INIT_PRODUCER_ID, 0)];
const UNSUPPORTED_VERSION: i16 = 35;

/// The arguments of `walrus-load floor`.
#[derive(Debug, Args)]
pub struct FloorSettings {
    /// Address for producers; a topic named NAME-6 has 6 partitions
    #[arg(long)]
    listen: SocketAddr,
    /// New file that is written, 256 MiB
    #[arg(long)]
    file: PathBuf,
}

/// Serves until the process is ended.
///
/// # Errors
/// The file or the port cannot be opened.
pub fn run(FloorSettings { listen, file: path }: &FloorSettings) -> Result<()> {
    let direct = rustix::fs::OFlags::DIRECT.bits().cast_signed();
    let file = File::options().write(true).create_new(true).custom_flags(direct).open(path);
    let file = file.with_context(|| format!("cannot create {}", path.display()))?;
    let mut zeros = vec![0; BUFFER_BYTES + PAGE_BYTES];
    for at in (0..=FILE_BYTES).step_by(BUFFER_BYTES) {
        file.write_all_at(aligned(&mut zeros), at)?;
    }
    file.sync_all()?;
    let listener = TcpListener::bind(listen)?;
    let written = AtomicU64::new(0);
    writeln!(std::io::stderr(), "listening on {listen}")?;
    thread::scope(|threads| {
        loop {
            let (stream, _) = listener.accept()?;
            threads.spawn(|| {
                serve(stream, &file, &written).or_else(|why| writeln!(std::io::stderr(), "{why:#}"))
            });
        }
    })
}

fn aligned(memory: &mut [u8]) -> &mut [u8] {
    let start = memory.as_ptr().align_offset(PAGE_BYTES);
    &mut memory[start..start + BUFFER_BYTES]
}

fn serve(mut stream: TcpStream, file: &File, written: &AtomicU64) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut memory = vec![0; BUFFER_BYTES + PAGE_BYTES];
    let me = stream.local_addr()?;
    let buffer = aligned(&mut memory);
    let mut filled = 0;
    let mut responses = Vec::new();
    while let read @ 1.. = stream.read(&mut buffer[filled..])? {
        filled += read;
        let mut rest = &buffer[..filled];
        while let Some((length, after)) = rest.split_first_chunk()
            && let Some(split) = after.split_at_checked(u32::from_be_bytes(*length) as usize)
        {
            let response = respond(split.0, me)?;
            responses.put_u32(response.len().try_into()?);
            responses.extend(response);
            rest = split.1;
        }
        let whole = filled - rest.len();
        if whole > 0 {
            let pages = &buffer[..whole.next_multiple_of(PAGE_BYTES)];
            let at = written.fetch_add(pages.len() as u64, Ordering::Relaxed);
            file.write_all_at(pages, at % FILE_BYTES)?;
            file.sync_data()?;
            stream.write_all(&responses)?;
            responses.clear();
            buffer.copy_within(whole..filled, 0);
            filled -= whole;
        }
        ensure!(filled < BUFFER_BYTES, "a request has more than {BUFFER_BYTES} bytes");
    }
    Ok(())
}

fn respond(mut request: &[u8], me: SocketAddr) -> Result<Vec<u8>> {
    let request = &mut request;
    let mut out = Vec::with_capacity(128);
    let key = request.try_get_i16()?;
    let version = request.try_get_i16()?;
    out.put_i32(request.try_get_i32()?);
    let _client_id = text(request)?;
    match key {
        API_VERSIONS => {
            out.put_i16(if version == 0 { 0 } else { UNSUPPORTED_VERSION });
            out.put_u32(VERSIONS.len().try_into()?);
            for (key, only_version) in VERSIONS {
                out.put_i16(key);
                // The oldest and the newest version.
                out.put_i16(only_version);
                out.put_i16(only_version);
            }
        }
        // No throttle, no error, producer 0, epoch 0.
        INIT_PRODUCER_ID => out.put_bytes(0, 16),
        METADATA => metadata(request, me, &mut out)?,
        PRODUCE => produce(request, &mut out)?,
        _ => bail!("the floor does not serve requests with the API key {key}"),
    }
    Ok(out)
}

/// This server is broker 0, and has every topic.
fn metadata(request: &mut &[u8], me: SocketAddr, out: &mut Vec<u8>) -> Result<()> {
    let put = |out: &mut Vec<u8>, numbers: &[i32]| {
        for number in numbers {
            out.put_i32(*number);
        }
    };
    put(out, &[0, 1, 0]);
    put_text(out, me.ip().to_string().as_bytes())?;
    // After the port: neither rack nor cluster id, and the controller.
    put(out, &[me.port().into(), -1, 0]);
    for _ in 0..count(request, out)? {
        let name = text(request)?;
        let last = str::from_utf8(name)?.rsplit('-').next();
        let partitions = last.and_then(|count| count.parse().ok()).unwrap_or(1).min(PARTITIONS_MAX);
        out.put_i16(0);
        put_text(out, name)?;
        out.put_u8(0);
        out.put_i32(partitions);
        for partition in 0..partitions {
            out.put_i16(0);
            put(out, &[partition, 0, 1, 0, 1, 0]);
        }
    }
    Ok(())
}

fn produce(request: &mut &[u8], out: &mut Vec<u8>) -> Result<()> {
    let _transaction_acks_timeout = (text(request)?, take(request, 6)?);
    for _ in 0..count(request, out)? {
        put_text(out, text(request)?)?;
        for _ in 0..count(request, out)? {
            out.put_i32(request.try_get_i32()?);
            let bytes = request.try_get_i32()?;
            take(request, bytes)?;
            // No error, and zero for offset, time and log start.
            out.put_bytes(0, 26);
        }
    }
    out.put_i32(0);
    Ok(())
}

/// The length of a list, which the response repeats.
fn count(request: &mut &[u8], out: &mut Vec<u8>) -> Result<i32> {
    let count = request.try_get_i32()?.max(0);
    out.put_i32(count);
    Ok(count)
}

fn take<'a>(request: &mut &'a [u8], bytes: i32) -> Result<&'a [u8]> {
    request.split_off(..usize::try_from(bytes).unwrap_or(0)).context("a request ends early")
}

fn text<'a>(request: &mut &'a [u8]) -> Result<&'a [u8]> {
    let bytes = request.try_get_i16()?;
    take(request, bytes.into())
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) -> Result<()> {
    out.put_u16(text.len().try_into()?);
    out.put_slice(text);
    Ok(())
}
