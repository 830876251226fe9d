import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeReport, NodeCommand, Plan } from './plan.js';

const answer = (node: ChildProcess): Promise<unknown> =>
  new Promise((resolve) => node.once('message', resolve));

/** Controls the three node processes of the consensus benchmark. */
export class BenchCluster {
  private readonly nodes: ChildProcess[] = [];

  private constructor(private readonly plan: Plan) {}

  static async start(plan: Plan): Promise<BenchCluster> {
    const cluster = new BenchCluster(plan);
    await Promise.all([0, 1, 2].map((at) => cluster.startNode(at)));
    return cluster;
  }

  private async startNode(at: number): Promise<void> {
    const { plan } = this;
    // Use the service's young generation size, and expose `gc` for measuring memory.
    const execArgv = ['--max-semi-space-size=32', '--min-semi-space-size=16', '--expose-gc'];
    const node = fork(join(import.meta.dirname, 'node-process.js'), [], {
      env: { ...process.env, BENCH_PLAN: JSON.stringify(plan), BENCH_NODE: String(at) },
      serialization: 'advanced',
      execArgv,
    });
    this.nodes[at] = node;
    await answer(node);
  }

  /** Waits until partition p is led by node p mod 3. */
  async settleLeaders(): Promise<void> {
    for (;;) {
      await pause(500);
      const all = (await this.tell({ do: 'lead' })) as { led: number; wanted: number }[];
      if (all.every(({ led, wanted }) => led === wanted)) return;
    }
  }

  order(order: NodeCommand): void {
    for (const node of this.nodes) node.send(order);
  }

  tell(order: NodeCommand): Promise<unknown[]> {
    const answers = this.nodes.map((node) => answer(node));
    this.order(order);
    return Promise.all(answers);
  }

  async report(): Promise<NodeReport[]> {
    return (await this.tell({ do: 'report' })) as NodeReport[];
  }

  async quit(): Promise<void> {
    const ended = this.nodes.map((node) => new Promise((resolve) => node.once('exit', resolve)));
    this.order({ do: 'quit' });
    await Promise.all(ended);
  }
}
