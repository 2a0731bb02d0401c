//! An SSH server that plays one node. It refuses all changes.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use russh::keys::PrivateKey;
use russh::keys::ssh_key::private::Ed25519Keypair;
use russh::server::{Auth, ChannelOpenHandle, Config, Handler, Msg, Session, VerifiedPublicKey};
use russh::{Channel, ChannelId};
use serde_json::json;
use skep_agent::host::{Fault, unix_ms};
use skep_agent::wire::{self, Answer, Body, frame};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::answers::{Answers, CAUSE, Printed, Read, Request};

type Input<'a> = &'a mut (dyn AsyncBufRead + Send + Unpin);
type Output<'a> = &'a mut (dyn AsyncWrite + Send + Unpin);

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) answers: Arc<Answers>,
    /// How many seconds its clock is behind.
    pub(crate) age: i64,
}

struct Connection {
    node: Node,
    channels: BTreeMap<ChannelId, Channel<Msg>>,
}

/// The same key for the same name.
pub(crate) fn key(name: &str) -> PrivateKey {
    Ed25519Keypair::from_seed(format!("{name:32}").as_bytes().try_into().unwrap()).into()
}

impl Handler for Connection {
    type Error = russh::Error;

    async fn auth_publickey(&mut self, _: &str, _: VerifiedPublicKey<'_>) -> Result<Auth, Self::Error> {
        Ok(Auth::Accept)
    }

    async fn channel_open_session(
        &mut self,
        channel: Channel<Msg>,
        reply: ChannelOpenHandle,
        _: &mut Session,
    ) -> Result<(), Self::Error> {
        self.channels.insert(channel.id(), channel);
        reply.accept().await;
        Ok(())
    }

    async fn exec_request(
        &mut self,
        id: ChannelId,
        command: &[u8],
        session: &mut Session,
    ) -> Result<(), Self::Error> {
        let command = String::from_utf8_lossy(command).into_owned();
        tokio::spawn(self.node.clone().run(command, self.channels.remove(&id).unwrap()));
        session.channel_success(id)
    }
}

impl Node {
    pub(crate) async fn listen(self, listener: TcpListener) {
        let mut config = Config::default();
        config.keys = vec![key(&self.name)];
        config.auth_rejection_time = Default::default();
        let config = Arc::new(config);
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            let connection = Connection { node: self.clone(), channels: BTreeMap::new() };
            let config = Arc::clone(&config);
            tokio::spawn(async { russh::server::run_stream(config, stream, connection).await?.await });
        }
    }

    async fn run(self, command: String, channel: Channel<Msg>) -> Result<(), russh::Error> {
        let (mut reader, writer) = channel.split();
        let input = &mut BufReader::new(Box::pin(reader.make_reader()));
        let output = &mut Box::pin(writer.make_writer());
        let printed = self.answer(&command, input, output).await?;
        let printed = printed.unwrap_or(Printed { code: 1, output: String::new(), errors: CAUSE.to_owned() });
        output.write_all(printed.output.as_bytes()).await?;
        writer.extended_data(1, printed.errors.as_bytes()).await?;
        writer.exit_status(printed.code).await?;
        writer.eof().await?;
        writer.close().await
    }

    async fn answer(
        &self,
        command: &str,
        input: Input<'_>,
        output: Output<'_>,
    ) -> io::Result<Option<Printed>> {
        let arguments = command.split_once("exec $a ").and_then(|(_, rest)| rest.split(';').next());
        if arguments == Some("serve") && self.get(Request::Login).await.is_none() {
            return Ok(None);
        }
        output.write_all(format!("\nskep-script\n{}\n", wire::hello()).as_bytes()).await?;
        let mut text = String::new();
        match arguments {
            Some("serve") => self.play_agent(input, output).await?,
            Some(arguments) if arguments.starts_with("dial ") => self.play_engine(input, output).await?,
            Some(arguments) => {
                input.read_to_string(&mut text).await?;
                return Ok(self.get(Request::Agent { arguments: arguments.to_owned(), input: text }).await);
            }
            None => {
                input.read_to_string(&mut text).await?;
                // skep drops a request, also before its input, if one beside it has failed.
                if text.is_empty() {
                    return Ok(None);
                }
                return Ok(self.get(Request::Script(script_in(&text))).await);
            }
        }
        Ok(Some(Printed::default()))
    }

    async fn play_agent(&self, input: Input<'_>, output: Output<'_>) -> io::Result<()> {
        while let Ok(length) = input.read_u32().await {
            let mut request = vec![0; length as usize];
            input.read_exact(&mut request).await?;
            let wire::Request { id, body } = serde_json::from_slice(&request)?;
            let answer = match body {
                Body::Time => json!(Answer::Time { unix_ms: unix_ms() - 1000 * self.age }),
                Body::Lock { .. } => json!(Answer::Locked),
                Body::Unlock => json!(Answer::Unlocked),
                Body::Survey { .. } => match self.get(Request::Survey(json!(body).to_string())).await {
                    Some(printed) => serde_json::from_str(&printed.output)?,
                    None => json!(Answer::Fault(Fault::new(&self.name, CAUSE))),
                },
                _ => json!(Answer::Fault(Fault::new(&self.name, "a recording takes no change"))),
            };
            output.write_all(&frame::encode(&json!({"id": id, "body": answer}))?).await?;
        }
        Ok(())
    }

    /// Hangs up at anything but a `GET`.
    async fn play_engine(&self, input: Input<'_>, output: Output<'_>) -> io::Result<()> {
        let mut lines = input.lines();
        while let Some(line) = lines.next_line().await? {
            let ["GET", path, _] = Vec::from_iter(line.split(' '))[..] else { break };
            while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
            let (status, body) = match self.get(Request::Engine(path.to_owned())).await {
                Some(printed) => (printed.code, printed.output),
                None => (500, json!({"message": CAUSE}).to_string()),
            };
            let head = format!(
                "HTTP/1.1 {status} -\r\nContent-Type: application/json\r\nContent-Length: {}",
                body.len()
            );
            output.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await?;
        }
        Ok(())
    }

    async fn get(&self, request: Request) -> Option<Printed> {
        self.answers.get(Read { node: self.name.clone(), request }).await
    }
}

/// skep sends a shell script in hexadecimal, inside a program for perl.
fn script_in(program: &str) -> String {
    let (_, rest) = program.split_once("'-c', pack('H*', '").expect("a plan runs only shell scripts");
    let pairs = rest.as_bytes().chunks(2);
    String::from_utf8(
        pairs.map_while(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok()).collect(),
    )
    .unwrap()
}
