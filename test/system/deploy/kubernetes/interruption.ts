import { once } from 'node:events';
import { join } from 'node:path';
import { eventually } from '../../../fixtures/eventually.js';
import type { Platform } from './platform.js';

/** Node runs this module first. It keeps `metad restore` from beginning while the file `hold` exists. */
const HOLD = `while (process.argv.includes('restore') && require('fs').existsSync('/backup/hold'))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);`;

const KUBELET_PORT = 10_250;

/** Interrupts a restore: holds its job, ends Helm, and cuts the cluster's own network. */
export class Interruption {
  /** With this flag of Helm, `holdJob` affects the job. */
  static readonly FLAG = '--set backup.settings.NODE_OPTIONS=--require=/backup/hold.cjs';

  private constructor(
    private readonly platform: Platform,
    private readonly backupFolder: string,
  ) {}

  static async prepare(platform: Platform): Promise<Interruption> {
    const { volumeName } = (await platform.get('pvc metad-backup')).spec;
    const { path } = (await platform.get(`pv ${volumeName}`)).spec.local;
    await platform.type(
      `install -m 644 /dev/stdin ${join(path, 'hold.cjs')} <<'END'\n${HOLD}\nEND`,
    );
    return new Interruption(platform, path);
  }

  async holdJob(): Promise<void> {
    await this.platform.type(`touch ${this.backupFolder}/hold`);
  }

  /** Returns when the job has succeeded. */
  async releaseJob(): Promise<void> {
    await this.platform.type(`rm ${this.backupFolder}/hold
      kubectl wait job/metad-restore --for=condition=Complete --timeout 4m`);
  }

  /** Cancels a command of Helm once its hook has logged a line and the job runs. The hook goes on. */
  async cancelHelm(command: string, line: RegExp): Promise<void> {
    const helm = this.platform.spawn(`exec ${command} >&2`);
    const ended = once(helm, 'close');
    let output = '';
    helm.stderr.on('data', (chunk) => (output += String(chunk)));
    await this.platform.logSays('job/metad-hook', line).catch((error) => {
      throw new Error(`${error.message}\n${output}`);
    });
    await eventually('the job runs', async () => {
      const pods = await this.platform.listPods('metad-restore');
      return pods.some(({ status }) => status.phase === 'Running');
    });
    helm.kill('SIGTERM');
    await ended;
  }

  /** Returns a function that ends the cut. */
  async cutHookFromApiServer(): Promise<() => Promise<unknown>> {
    const [{ status }] = await this.platform.listPods('metad-hook');
    return this.reject('input', `ip saddr ${status.podIP}`);
  }

  /** The API server can then read no log from the machine of the job's pod. Returns a function that ends the cut. */
  async cutApiServerFromJob(): Promise<() => Promise<unknown>> {
    const [{ status }] = await this.platform.listPods('metad-restore');
    return this.reject('output', `ip daddr ${status.hostIP} tcp dport ${KUBELET_PORT}`);
  }

  private async reject(hook: string, match: string): Promise<() => Promise<unknown>> {
    const table = `ip cut-${hook}`;
    await this.platform.type(`nft add table ${table}
      nft add chain ${table} cut '{ type filter hook ${hook} priority 0; }'
      nft add rule ${table} cut ${match} meta l4proto tcp reject with tcp reset`);
    return () => this.platform.type(`nft delete table ${table}`);
  }
}
