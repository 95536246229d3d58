/** The actions of people in one room. The floor sends each state as JSON over a WebSocket, unsigned. */
import { presence } from "remuda/presence";
import { connectPackage } from "./package.js";
import { Progress } from "./progress.js";
import type { Environment } from "./settings.js";

type State = { clicks: number };
/** Reports the states of the other people, at each change. */
type OnChange = (states: State[]) => void;

interface Person {
  /** Without a state, the person only watches. Returns the function that changes the state. */
  enter(room: string, state: State | undefined, onChange: OnChange): (state: State) => void;
  close(): unknown;
}

async function connectPerson(environment: Environment, user: string): Promise<Person> {
  const remuda = await connectPackage(environment, user);
  return {
    enter(lane, state, onChange) {
      const room = presence<State>(remuda, { lane, ...(state && { state }) });
      room.addEventListener("change", () => onChange(room.peers.filter((it) => it.author).map((it) => it.state)));
      return (state) => room.set(state);
    },
    close: () => remuda.close(),
  };
}

async function connectPlainPerson(environment: Environment, user: string): Promise<Person> {
  const socket = new environment.WebSocket(`${environment.plainServer.replace("http", "ws")}/presence`);
  await new Promise((onopen, onerror) => Object.assign(socket, { onopen, onerror }));
  return {
    enter(room, state, onChange) {
      const peers: Record<string, State> = {};
      socket.onmessage = ({ data }) => onChange(Object.values(Object.assign(peers, JSON.parse(data))));
      const set = (state?: State): void => socket.send(JSON.stringify({ room, user, state }));
      set(state);
      return set;
    },
    close: () => socket.close(),
  };
}

export async function start(environment: Environment) {
  const open = environment.client === "plain" ? connectPlainPerson : connectPerson;
  const clicks = new Progress();
  let people: Person[] = [];
  let setters: ((state: State) => void)[] = [];
  return {
    async connect(users: string[]): Promise<void> {
      people = await Promise.all(users.map((user) => open(environment, user)));
    },
    /** Everyone enters, and waits until they see `others` people. */
    async enter(room: string, others: number, isVisible: boolean): Promise<void> {
      const seen = people.map(() => new Progress());
      setters = people.map((person, index) =>
        person.enter(room, isVisible ? { clicks: 0 } : undefined, (states) => {
          seen[index]?.set(states.length);
          clicks.set(Math.max(0, ...states.map((state) => state.clicks)));
        }),
      );
      await Promise.all(seen.map((count) => count.reach(others)));
    },
    click: async (count: number): Promise<void> => setters[0]?.({ clicks: count }),
    seeClick: (count: number): Promise<void> => clicks.reach(count),
    async close(): Promise<void> {
      await Promise.all(people.map((person) => person.close()));
    },
  };
}
