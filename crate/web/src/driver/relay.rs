//! One queue of commands for a series of drivers, in a tab that runs the network only while it leads.

use futures_util::StreamExt;
use remuda_position::PositionKey;
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use vecmap::VecSet;

use super::{channel, Command, Commands, Input, Inputs};

/// Anything that [`Commands`] can send.
#[derive(Debug)]
pub struct Queued(Input);

impl Queued {
    /// As [`Commands::allow_leap`].
    pub const fn allow_leap(key: PositionKey, is_allowed: bool) -> Self {
        Self(Input::AllowLeap(key, is_allowed))
    }

    /// `None` unless it was sent with [`Commands::send`].
    pub const fn command(&self) -> Option<&Command> {
        match &self.0 {
            Input::Command(command) => Some(command),
            _ => None,
        }
    }
}

impl From<Command> for Queued {
    fn from(command: Command) -> Self {
        Self(Input::Command(command))
    }
}

impl Inputs {
    /// The next input, for a [`Relay`].
    pub async fn receive(&mut self) -> Option<Queued> {
        self.0.next().await.map(Queued)
    }
}

/// Passes commands to the current driver, and repeats the lasting settings to each new one.
#[derive(Default)]
pub struct Relay {
    driver: Option<Commands>,
    /// The commands that came while there was no driver.
    waiting: Vec<Input>,
    grant: Option<Box<StreamGrant>>,
    is_grant_suspended: bool,
    generation: Option<u64>,
    expired_before_ms: Option<u64>,
    undated_floor: Option<u64>,
    floors: (Option<StreamPoint>, Option<StreamPoint>),
    lane_nonces: VecSet<Bytes32>,
}

impl Relay {
    /// Without a driver, a setting is remembered, a prompt is dropped, and any other command waits.
    pub fn pass(&mut self, queued: impl Into<Queued>) {
        let Queued(input) = queued.into();
        let must_wait = !self.remember(&input) && !is_prompt(&input);
        match &self.driver {
            Some(driver) => driver.input(input),
            None if must_wait => self.waiting.push(input),
            None => {}
        }
    }

    /// Gives the next driver this grant. The current one has fetched it itself.
    pub fn remember_grant(&mut self, grant: StreamGrant) {
        self.grant = Some(Box::new(grant));
        self.is_grant_suspended = false;
    }

    /// Returns false for an input that is no setting.
    fn remember(&mut self, input: &Input) -> bool {
        match input {
            Input::Command(Command::Grant(grant)) => self.remember_grant(StreamGrant::clone(grant)),
            Input::Command(Command::SuspendGrant) => self.is_grant_suspended = true,
            Input::Command(Command::Activate(generation)) => self.generation = self.generation.max(Some(*generation)),
            Input::Command(Command::Expiry(before_ms)) => self.expired_before_ms = *before_ms,
            Input::Command(Command::RequirePredecessors(undated)) => self.undated_floor = Some(*undated),
            Input::Command(Command::CreateOnDemand(nonce)) => drop(self.lane_nonces.insert(*nonce)),
            Input::FloorBounds { accepted, retained_from } => self.floors = (*accepted, *retained_from),
            _ => return false,
        }
        true
    }

    /// The lanes that a driver creates on demand.
    pub const fn lane_nonces(&self) -> &VecSet<Bytes32> {
        &self.lane_nonces
    }

    /// Whether a command waits for a driver.
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The queue of a new driver, which starts with the settings.
    pub fn attach(&mut self) -> (Commands, Inputs) {
        let (driver, inputs) = channel();
        let settings = [
            self.grant.clone().map(Command::Grant),
            self.is_grant_suspended.then_some(Command::SuspendGrant),
            self.generation.map(Command::Activate),
            self.expired_before_ms.map(|before_ms| Command::Expiry(Some(before_ms))),
            self.undated_floor.map(Command::RequirePredecessors),
        ];
        settings.into_iter().flatten().for_each(|setting| driver.send(setting));
        driver.bound_floors(self.floors.0, self.floors.1);
        self.lane_nonces.iter().for_each(|nonce| driver.send(Command::CreateOnDemand(*nonce)));
        self.driver = Some(driver.clone());
        (driver, inputs)
    }

    /// Gives the waiting commands to the driver, if there is one.
    pub fn release(&mut self) {
        if let Some(driver) = &self.driver {
            self.waiting.drain(..).for_each(|input| driver.input(input));
        }
    }

    /// Closes the driver, and drops the commands that it has not taken.
    pub fn detach(&mut self) {
        self.waiting.clear();
        self.driver.take().into_iter().for_each(|driver| driver.send(Command::Close));
    }
}

/// Whether the input concerns only a running driver's state, which a new driver reads anew or does not have.
const fn is_prompt(input: &Input) -> bool {
    use Command::{Dismiss, Enqueued, Online, Repeated, Reseal, Resealed, Unsubscribe};
    matches!(
        input,
        Input::Command(Dismiss(_) | Enqueued | Online | Repeated(..) | Reseal | Resealed(..) | Unsubscribe(_))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(inputs: &mut Inputs) -> Vec<String> {
        let inputs = std::iter::from_fn(|| inputs.0.try_recv().ok());
        inputs.filter_map(|input| Some(format!("{:?}", Queued(input).command()?))).collect()
    }

    #[test]
    fn each_driver_gets_the_settings_and_only_one_gets_a_command() {
        let mut relay = Relay::default();
        [Command::Activate(2), Command::Activate(1), Command::Enqueued].into_iter().for_each(|it| relay.pass(it));
        assert!(!relay.has_waiting());
        relay.pass(Command::ReadChain);
        assert!(relay.has_waiting());

        let (_, mut first) = relay.attach();
        relay.release();
        relay.pass(Command::Expiry(Some(7)));
        relay.detach();
        assert_eq!(received(&mut first), ["Activate(2)", "ReadChain", "Expiry(Some(7))", "Close"]);

        let (_, mut second) = relay.attach();
        relay.release();
        assert_eq!(received(&mut second), ["Activate(2)", "Expiry(Some(7))"]);
    }
}
