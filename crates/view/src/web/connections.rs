//! Accepts connections, but only so many that no client can use up the server.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use skep_agent::host::locked;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

const CONNECTIONS: usize = 256;
const CONNECTIONS_OF_ONE: usize = 64;

/// Runs `converse` for each connection in a task of its own, with the client's address. Never returns.
pub async fn accept<F>(socket: TcpListener, converse: impl Fn(TcpStream, IpAddr) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let open = Arc::new(Open::default());
    loop {
        let Ok((stream, from)) = socket.accept().await else {
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        let Some(place) = open.place(from.ip().to_canonical()) else { continue };
        let conversation = converse(stream, place.from);
        tokio::spawn(async move {
            conversation.await;
            drop(place);
        });
    }
}

/// The number of connections of each address.
#[derive(Default)]
struct Open(Mutex<BTreeMap<IpAddr, usize>>);

/// Counts a connection until it is dropped.
struct Place {
    open: Arc<Open>,
    from: IpAddr,
}

impl Open {
    fn place(self: &Arc<Self>, from: IpAddr) -> Option<Place> {
        let mut open = locked(&self.0);
        let has_room =
            open.values().sum::<usize>() < CONNECTIONS && open.get(&from) < Some(&CONNECTIONS_OF_ONE);
        has_room.then(|| {
            *open.entry(from).or_default() += 1;
            Place { open: Arc::clone(self), from }
        })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        locked(&self.open.0).retain(|from, open| {
            *open -= usize::from(*from == self.from);
            *open > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_client_cannot_take_all_places() {
        let open = Arc::new(Open::default());
        let take = |last: u8| std::iter::from_fn(|| open.place([192, 0, 2, last].into())).collect::<Vec<_>>();
        let places = [1, 2, 3, 4, 5].map(take);
        assert_eq!(places.each_ref().map(Vec::len), [64, 64, 64, 64, 0]);
        drop(places);
        assert_eq!(take(5).len(), 64);
    }
}
