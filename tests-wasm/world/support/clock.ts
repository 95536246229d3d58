/**
 * The virtual clock, and the one queue of everything that happens in a world.
 * Fake-timer libraries patch one global object. A world has many, and must pause or end each one alone.
 */

/** 2027-01-15, so that dates in a world never depend on the day of the run. */
const START_MS = 1_800_000_000_000;

export interface Task {
  readonly atMs: number;
  readonly order: number;
  /** Null once cancelled. If it returns a promise of real work, the clock stands still until that settles. */
  run: (() => unknown) | null;
}

const isBefore = (a: Task, b: Task): boolean => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);

export class Clock {
  now = START_MS;
  /** The latest task is first. Most new tasks are due soon, so they go near the end. */
  readonly #tasks: Task[] = [];
  /** Runs whenever a task and its microtasks have ended. */
  afterTask: (() => void) | undefined;
  /** The machine that the latest task ran on. A task of the network or of the story has none. */
  machine: object | undefined;
  #order = 0;

  at(atMs: number, run: () => unknown): Task {
    return this.add({ atMs, order: this.#order++, run });
  }

  /** A task that is overdue runs next, in its original order. */
  add(task: Task): Task {
    let [low, high] = [0, this.#tasks.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isBefore(task, this.#tasks[middle])) low = middle + 1;
      else high = middle;
    }
    this.#tasks.splice(low, 0, task);
    return task;
  }

  /** Runs one task at a time, with all the microtasks that it causes, until `isDone` holds or no task is left. */
  run(isDone: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const next = (): void => void setImmediate(step);
      const step = (): void => {
        try {
          this.afterTask?.();
          const task = isDone() ? undefined : this.#take();
          this.now = Math.max(this.now, task?.atMs ?? 0);
          this.machine = undefined;
          const work = task?.run?.();
          if (!task) resolve();
          else if (work instanceof Promise) work.then(next, reject);
          else next();
        } catch (thrown) {
          reject(thrown);
        }
      };
      next();
    });
  }

  #take(): Task | undefined {
    while (this.#tasks.at(-1)?.run === null) this.#tasks.pop();
    return this.#tasks.pop();
  }
}
