import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';

export interface Arrivals {
  readonly delivered: number;
  /**
   * Median microseconds from the leader's log time to delivery, including replication and commit.
   */
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
}

/** Watches of one namespace, in a process of their own. */
export class Watchers {
  private constructor(
    private readonly child: ChildProcess,
    readonly count: number,
  ) {}

  static async open(servers: string, namespace: string, count: number): Promise<Watchers> {
    const program = new URL('./watcher-process.js', import.meta.url);
    const child = fork(program, [servers, namespace, String(count)]);
    await once(child, 'message');
    return new Watchers(child, count);
  }

  /**
   * Waits up to two seconds for every watch to receive `changes` changes. Returns what has arrived
   * since the previous call.
   */
  async collect(changes: number): Promise<Arrivals> {
    this.child.send(changes * this.count);
    const [arrivals] = (await once(this.child, 'message')) as [Arrivals];
    return arrivals;
  }

  close(): void {
    this.child.disconnect();
  }
}
