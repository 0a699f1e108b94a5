//! A client of the text protocol, which sends one command at a time.

use std::io;

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};
use walrus_host::net::TcpStream;
use walrus_wire::text::Reply;

use super::{
    connection::connect,
    error::Error,
    session::{ANSWER_MAX, Session, Target},
};

const REPLY_BYTES_MAX: u32 = 64 << 10;
/// The client changes its node after about this many commands.
const COMMANDS_PER_NODE: u64 = 30;

pub(super) struct TextClient {
    pub(super) session: Session,
    stream: Option<TcpStream>,
}

impl TextClient {
    pub(super) const fn new(session: Session) -> Self {
        Self { session, stream: None }
    }

    /// Sends a command once, as soon as any node accepts a connection. Returns the frame of the
    /// reply. `ERR` is an [`Error::Excused`], and drops the connection like every error.
    pub(super) async fn ask(&mut self, command: &str) -> Result<Vec<u8>, Error> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.session.persist(connect_anywhere).await?,
        };
        let frame = timeout(ANSWER_MAX, exchange(&mut stream, command)).await;
        let frame = frame.unwrap_or_else(|_elapsed| Err(io::ErrorKind::TimedOut.into()));
        let frame = frame.map_err(|why| match why.kind() {
            io::ErrorKind::InvalidData => Error::Invalid(format!("{command}: {why}")),
            _ => Error::Unanswered(format!("{command} has no reply: {why}")),
        })?;
        if let Some(Reply::Err(why)) = Reply::parse(&frame) {
            return Err(Error::Excused(format!("{command}: {why}")));
        }
        if !self.session.random.one_in(COMMANDS_PER_NODE) {
            self.stream = Some(stream);
        }
        Ok(frame)
    }
}

async fn connect_anywhere(session: &mut Session) -> Result<TcpStream, Error> {
    let node = session.find(Target::Any).await?;
    connect(session.address_of(node)?).await
}

async fn exchange(stream: &mut TcpStream, command: &str) -> io::Result<Vec<u8>> {
    let length = u32::try_from(command.len()).expect("a command is short");
    stream.write_all(&[length.to_le_bytes().as_slice(), command.as_bytes()].concat()).await?;
    let length = stream.read_u32_le().await?;
    if length > REPLY_BYTES_MAX {
        let why = format!("the reply has the length {length}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame).await?;
    Ok(frame)
}
