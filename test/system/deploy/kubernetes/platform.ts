import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { parseDocument } from 'yaml';
import { eventually } from '../../../fixtures/eventually.js';
import { KubernetesCluster } from '../../../fixtures/kubernetes/cluster.js';
import type { Image } from '../../../fixtures/kubernetes/images.js';
import {
  startBroker,
  startDatabase,
  writeCertificate,
  type Broker,
} from '../../../fixtures/kubernetes/servers.js';
import { repository, runIn } from '../../../fixtures/packages.js';
import { issueCertificate } from '../../../fixtures/secured/dated-certificates.js';
import { commandsOf, Page } from '../production/page.js';

/** The manual's page for Kubernetes. */
export const page = Page.read('deploy/kubernetes/README.md');

/** Up to release 0.11, the installation is on the page about deployments. */
function readInstallation(root: string): string[][] {
  const ofRoot = Page.read('deploy/kubernetes/README.md', root);
  return ofRoot.text.includes('\n## Installing\n')
    ? ofRoot.blocks('Installing')
    : Page.read('docs/operations/deploy.md', root).blocks('Kubernetes');
}

type Commands = string | readonly string[];

/** Kubernetes with a broker and a database, and the shell of an operator who has the manual's variables. */
export class Platform {
  hasFailed = false;
  private readonly authority = issueCertificate('authority');
  private broker: Broker;
  private readonly env: Record<string, string>;

  private constructor(readonly cluster: KubernetesCluster) {
    const [, variable = ''] = page.commands('metad on Kubernetes');
    this.env = {
      CHART: variable.replace('export CHART=', ''),
      METAD_NAMESPACE: 'prod',
      NATS_CONTEXT: 'metad',
      XDG_CONFIG_HOME: this.pathOf('config'),
    };
  }

  static async open(machines: number, images: readonly Image[]): Promise<Platform> {
    return new Platform(await KubernetesCluster.start({ machines, images }));
  }

  pathOf(file: string): string {
    return join(this.cluster.folder, file);
  }

  /** Gives the operator the programs and the packaged chart of a source tree. */
  useRelease(root: string): void {
    const folder = this.pathOf('bin');
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    for (const name of ['metad', 'metactl'])
      symlinkSync(join(root, `src/cli/bin/${name}.mjs`), join(folder, name));
    const into = this.pathOf('dist/packages');
    runIn(root, process.execPath, ['tools/packages/main.mjs', '--into', into, 'chart']);
  }

  /** Follows the manual of a source tree up to `helm install`, and returns that command. */
  async prepare(root = repository): Promise<string> {
    const [init, creations] = readInstallation(root);
    this.useRelease(root);
    writeFileSync(this.pathOf('ca.crt'), this.authority.cert);
    this.issueCertificate();
    await this.type(init);
    Object.assign(this.env, await startDatabase(this.cluster, this.authority));
    await this.type(`psql postgres://db-1/postgres --file setup/database.sql
      install -D -m 600 -t "$XDG_CONFIG_HOME/nats/context" setup/admin/*.json`);
    // The metactl of release 0.8 ignores NATS_CONTEXT.
    writeFileSync(this.pathOf('config/nats/context.txt'), 'metad');
    this.broker = await startBroker(this.cluster, this.authority, 'setup/broker.conf');
    this.edit('setup/kubernetes/values.yaml', 'monitors.enabled', false);
    await this.type([...creations.slice(0, -1), page.commands('metad on Kubernetes')[0]]);
    return creations.at(-1);
  }

  /** Writes a new `tls.crt` and `tls.key` for the nodes. */
  issueCertificate(): void {
    writeCertificate(this.pathOf('tls'), 'metad-http', this.authority);
  }

  /** Sets the value at a path with dots in a YAML file. */
  edit(file: string, path: string, value: unknown): void {
    const document = parseDocument(readFileSync(this.pathOf(file), 'utf8'));
    document.setIn(path.split('.'), value);
    writeFileSync(this.pathOf(file), String(document));
  }

  type(commands: Commands): Promise<string> {
    return this.cluster.type(this.scriptOf(commands), { env: this.env });
  }

  spawn(commands: Commands): ChildProcessWithoutNullStreams {
    return this.cluster.spawn(this.scriptOf(commands), { env: this.env });
  }

  /** Runs commands that must fail, and returns all that they print. */
  async refuse(commands: Commands): Promise<string> {
    const { code, stdout, stderr } = await this.cluster.attempt(this.scriptOf(commands), {
      env: this.env,
    });
    expect({ code, stdout }).not.toMatchObject({ code: 0 });
    return stdout + stderr;
  }

  /**
   * Runs a `metad setup`, and the commands that it prints for the operator's machine. The broker has no machine of
   * its own here, and reads its file from the set-up, so a reload takes the place of its commands.
   */
  async changeSetUp(command: string): Promise<void> {
    for (const step of (await this.type(command)).split('\n\n')) {
      if (step.startsWith('On your own machine:')) await this.type(commandsOf(step));
      else if (step.startsWith("On each broker's machine")) await this.broker.reload();
      else expect(step).not.toMatch(/^On /);
    }
  }

  async get(objects: string): Promise<any> {
    return JSON.parse(await this.type(`kubectl get ${objects} --output json`));
  }

  async listPods(name = 'metad'): Promise<any[]> {
    return (await this.get(`pods --selector app.kubernetes.io/name=${name}`)).items;
  }

  /** Returns a value for each node's pod, which changes when its process is replaced. */
  async listProcesses(): Promise<string[]> {
    const pods = await this.listPods();
    return pods.map(({ status }) => status.containerStatuses?.[0].containerID);
  }

  /** Requests a path from the port of a pod's probes, with the token of Prometheus. */
  async fetchFrom(pod: string, path: string): Promise<string> {
    const { podIP } = (await this.get(`pod ${pod}`)).status;
    return this.type(`token=$(kubectl get secret metad-reader --output 'jsonpath={.data.token}' | base64 -d)
      curl --silent --show-error --cacert ca.crt --header "Authorization: Bearer $token" \
        --resolve metad-http:9080:${podIP} https://metad-http:9080${path}`);
  }

  logSays(pod: string, pattern: RegExp): Promise<string> {
    return eventually(`${pod} logs ${pattern}`, async () => {
      const lines = (await this.type(`kubectl logs ${pod}`)).split('\n');
      return lines.find((line) => pattern.test(line));
    });
  }

  /** Runs the chart's hook as Argo CD does: rendered by `helm template`, whatever the change. Returns its log. */
  async runHookAsArgo(flags: string): Promise<string> {
    await this.type(`helm template metad $CHART --show-only templates/hook.yaml ${flags} >hook.yaml
      kubectl delete --filename hook.yaml --ignore-not-found --cascade=foreground
      kubectl create --filename hook.yaml`);
    const log = await this.logSays('job/metad-hook', /./);
    await this.type('kubectl delete --filename hook.yaml --cascade=foreground');
    return log;
  }

  private scriptOf(commands: Commands): string {
    return ['PATH=$PWD/bin:$PATH', commands].flat().join('\n');
  }
}
