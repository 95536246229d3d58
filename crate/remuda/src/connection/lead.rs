//! Runs the network, and the work that only one tab may do.

use std::rc::Rc;

use futures_util::future::abortable;
use futures_util::FutureExt;
use remuda_position::Store;
use wasm_bindgen_futures::spawn_local;

use super::Remuda;
use crate::{closed, Client, Failure};

/// The work that only the leading tab may do. It runs again each time that this tab takes the lead.
///
/// Its futures are dropped when the tab loses the lead. A failure ends the connection.
/// It must not hold a [`Remuda`], which would keep the connection open.
pub trait Duty: 'static {
    /// Runs after the former leader is fenced off, and before anything is sent. It cannot use the provider.
    async fn prepare(&self, _client: &Rc<Client>) -> Result<(), Failure> {
        Ok(())
    }

    /// Runs beside the network.
    async fn run(&self, _client: &Rc<Client>) -> Result<(), Failure> {
        Ok(())
    }
}

impl Duty for () {}

impl Remuda {
    /// Starts the network. Call it once. In the leading tab, it returns after [`Duty::prepare`].
    pub(crate) async fn join(&self, duty: impl Duty) -> Result<(), Failure> {
        let (client, progress) = (Rc::clone(self.client()), Rc::clone(&self.0.progress));
        let fence = client.store.take_fence().await?;
        duty.prepare(&client).await?;
        let (running, ending) = (Rc::clone(&client), Rc::clone(&progress));
        spawn_local(async move {
            let failure = running.run(fence).await.err().unwrap_or_else(closed);
            ending.borrow_mut().end(failure);
        });
        let (work, handle) = abortable(async move {
            if let Err(failure) = duty.run(&client).await {
                progress.borrow_mut().end(failure);
                client.close();
            }
        });
        self.0.progress.borrow_mut().tasks.push(handle);
        spawn_local(work.map(drop));
        Ok(())
    }
}
