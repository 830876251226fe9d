import { fileURLToPath } from 'node:url';
import { LinkProxy } from '../../../cluster/topology/link-proxy.js';
import type { TestBroker } from '../../../fixtures/broker/test-broker.js';
import { eventually } from '../../../fixtures/eventually.js';
import { testPort } from '../../../fixtures/ports.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { Journal, type Hold, type JournalLine } from './journal.js';

const program = fileURLToPath(new URL('worker.mjs', import.meta.url));

/** A process of `worker.mjs` that reaches the broker through its own proxy. */
export class Worker {
  /** False once the test has killed or stopped the process. */
  isRunning = true;
  /** The lines of output that are not part of the journal, such as reported errors. */
  readonly messages: string[] = [];
  private readonly journal: Journal;
  private parsedLength = 0;

  constructor(
    readonly instance: string,
    readonly child: ProcessUnderTest,
    readonly link: LinkProxy,
  ) {
    this.journal = new Journal(`${instance}/${child.pid}`);
  }

  /** Returns all holds that the process has reported so far. */
  holds(): readonly Hold[] {
    const { text } = this.child;
    const end = text.lastIndexOf('\n') + 1;
    for (const line of text.slice(this.parsedLength, end).split('\n')) {
      if (line.startsWith('{"type"')) this.journal.add(JSON.parse(line) as JournalLine);
      else if (line !== '') this.messages.push(line);
    }
    this.parsedLength = end;
    return this.journal.holds;
  }

  /** Returns the holds whose handlers are running and whose resources begin with `prefix`. */
  current(prefix = ''): Hold[] {
    if (!this.isRunning) return [];
    return this.holds().filter((hold) => hold.endedAt === null && hold.resource.startsWith(prefix));
  }

  /** Sends a signal that ends the process, and returns the exit code or the signal. */
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | string | null> {
    this.isRunning = false;
    this.child.signal(signal);
    return this.child.exited();
  }
}

/** The worker processes of one test, which share a namespace. */
export class Workers {
  readonly all: Worker[] = [];

  constructor(
    private readonly broker: TestBroker,
    readonly namespace: string,
    private readonly ttlMs: number,
    private readonly shardsCount: number,
  ) {}

  get running(): Worker[] {
    return this.all.filter(({ isRunning }) => isRunning);
  }

  async start(instance: string): Promise<Worker> {
    const { broker, namespace, ttlMs } = this;
    const link = await LinkProxy.listen(await testPort(), Number(new URL(broker.url).port));
    const servers = `nats://127.0.0.1:${link.port}`;
    const options = { servers, subjectPrefix: broker.prefix, namespace, instance, ttlMs };
    const worker = new Worker(
      instance,
      new ProcessUnderTest(program, [JSON.stringify(options)], {}),
      link,
    );
    this.all.push(worker);
    return worker;
  }

  holds(): Hold[] {
    return this.all.flatMap((worker) => worker.holds());
  }

  /**
   * Waits until `workers` hold the election, the lock `kept` and equal shares of all shards.
   * Returns the instance that serves each shard.
   */
  settled(workers = this.running): Promise<Map<string, string>> {
    return eventually('the workers share all shards evenly', () => {
      const held = workers.flatMap((worker) => worker.current().map(({ resource }) => resource));
      const counts = workers.map((worker) => worker.current('shard:').length);
      const owners = new Map(
        workers.flatMap((worker) =>
          worker.current('shard:').map(({ resource }) => [resource, worker.instance] as const),
        ),
      );
      const isSettled =
        owners.size === this.shardsCount &&
        counts.reduce((sum, count) => sum + count) === this.shardsCount &&
        Math.max(...counts) - Math.min(...counts) <= 1 &&
        held.includes('election:scheduler') &&
        held.includes('lock:kept');
      if (isSettled) return owners;
      const messages = workers.flatMap((worker) => worker.messages.slice(-20));
      throw new Error([`shard counts: ${counts.join()}`, held.join(), ...messages].join('\n'));
    });
  }

  /** Waits until a running worker holds a resource, and returns that worker. */
  holderOf(resource: string): Promise<Worker> {
    return eventually(`a worker holds ${resource}`, () =>
      this.running.find((worker) => worker.current().some((hold) => hold.resource === resource)),
    );
  }

  async close(): Promise<void> {
    await Promise.all(this.running.map((worker) => worker.end('SIGKILL')));
    await Promise.all(this.all.map(({ link }) => link.close()));
  }
}
