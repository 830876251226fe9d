import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { buildGoProgram, missingGo } from '../../test/cluster/process/go-build.js';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import type { VersusOptions } from '../measures/versus.js';
import { CannotStart, deployedNode } from '../peers/packages.js';
import type { NodeInterface } from './node-interfaces.js';
import type { Round, RoundResult } from './workload.js';

export type Interface = NodeInterface | 'go';

/** A process that calls through one interface, so that no other shares its heap or its compiled code. */
export class Caller {
  private readonly child: ChildProcessByStdio<Writable, Readable, null>;
  private readonly lines: AsyncIterator<string, undefined>;

  private constructor(
    readonly name: Interface,
    program: string,
    args: readonly string[] = [],
  ) {
    this.child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  static async start(name: Interface, { binary, directory }: VersusOptions): Promise<Caller> {
    if (name !== 'go') {
      const script = join(import.meta.dirname, 'caller-process.js');
      return new Caller(name, binary ?? (await deployedNode()), [script, name]);
    }
    const missing = missingGo();
    if (missing !== null) throw new CannotStart(`interfaces cannot start: ${missing}`);
    const program = join(directory, 'go-caller');
    await buildGoProgram(join(packageRoot(), 'benchmark/interfaces/go-caller'), program);
    return new Caller(name, program);
  }

  get pid(): number {
    return this.child.pid ?? -1;
  }

  /** Rejects if a call has failed or a reply was wrong. The process has then printed the reason. */
  async run(round: Round): Promise<RoundResult> {
    this.child.stdin.write(`${JSON.stringify(round)}\n`);
    const { value } = await this.lines.next();
    if (value === undefined) throw new Error(`a ${round.operation} through ${this.name} failed`);
    return JSON.parse(value) as RoundResult;
  }

  stop(): void {
    this.child.kill();
  }
}
