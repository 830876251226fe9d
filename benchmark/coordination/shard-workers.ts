import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { monotonicMs, ShardTimeline, type ShardEvent } from './shard-timeline.js';

export interface WorkerSettings {
  readonly servers: string;
  readonly namespace: string;
  readonly map: string;
  readonly service: string;
  readonly instance: string;
  readonly ttlMs: number;
}

/** Starts and ends the worker processes that share one shard map. */
export class ShardWorkers {
  readonly timeline = new ShardTimeline();
  private readonly children = new Map<string, ChildProcess>();
  private started = 0;

  constructor(private readonly settings: Omit<WorkerSettings, 'instance'>) {}

  get instances(): string[] {
    return [...this.children.keys()];
  }

  start(): void {
    this.started += 1;
    const instance = `worker-${this.started}`;
    const program = join(import.meta.dirname, 'shard-worker-process.js');
    const child = fork(program, [JSON.stringify({ ...this.settings, instance })]);
    child.on('message', (event: ShardEvent) => this.timeline.record(event));
    child.once('close', () => this.children.delete(instance));
    this.children.set(instance, child);
  }

  /** Tells a worker to hand over its shards, and resolves when its process has ended. */
  async close(instance: string): Promise<void> {
    const child = this.childOf(instance);
    child.send('close');
    await once(child, 'close');
  }

  async kill(instance: string): Promise<void> {
    const child = this.childOf(instance);
    child.kill('SIGKILL');
    const killedAt = monotonicMs();
    await once(child, 'close');
    this.timeline.recordKill(instance, killedAt);
  }

  async killAll(): Promise<void> {
    await Promise.all(this.instances.map((instance) => this.kill(instance)));
  }

  private childOf(instance: string): ChildProcess {
    const child = this.children.get(instance);
    if (!child) throw new Error(`the process of ${instance} has ended`);
    return child;
  }
}
