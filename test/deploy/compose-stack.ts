import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NatsServer } from '../cluster/process/nats-server.js';
import { DEFAULT_GUARDS, TestNode } from '../fixtures/cluster/test-node.js';
import { eventually } from '../fixtures/eventually.js';
import { testPort } from '../fixtures/ports.js';
import { composeFile } from './compose-file.js';

const repository = join(import.meta.dirname, '../..');

/** Runs the brokers and nodes of docker-compose.yml without Docker. Only addresses and paths differ. */
export class ComposeStack {
  readonly brokers = new Map<string, NatsServer>();
  nodes: TestNode[] = [];
  private readonly folder = mkdtempSync(join(tmpdir(), 'metad-compose-'));

  private constructor(
    private readonly root: string,
    private readonly services: ReturnType<typeof composeFile>['services'],
  ) {}

  /** `root` is the checkout whose files are used. The nodes always run the current build. */
  static async startBrokers(root = repository): Promise<ComposeStack> {
    const { services } = composeFile(root);
    const brokerNames = Object.keys(services).filter((name) => name.startsWith('nats-'));
    const stack = new ComposeStack(root, services);
    // Each broker gets three consecutive ports: for clients, monitoring and cluster routes.
    const ports = await Promise.all(brokerNames.map(() => testPort()));
    const routes = ports.map((port) => `nats://127.0.0.1:${port + 2}`);
    for (const [at, name] of brokerNames.entries()) {
      const clientPort = ports[at];
      const given = services[name].command.map((argument) => stack.hostPath(name, argument));
      const clustered = ['--cluster', routes[at], '--routes', routes.join(',')];
      const flags = [...given, '-m', String(clientPort + 1), ...clustered];
      const options = { name, directory: stack.folder, clientPort, flags };
      stack.brokers.set(name, await NatsServer.start(options));
    }
    for (const name of brokerNames) {
      await eventually(`${name} has a route to the other two brokers`, async () => {
        const report = await stack.monitor(name, 'routez');
        return new Set(report.routes.map((route) => route.remote_id)).size === 2;
      });
    }
    return stack;
  }

  /** The address of the only broker whose port the file publishes. */
  get url(): string {
    return [...this.brokers].find(([name]) => this.services[name].ports)[1].url;
  }

  /** Returns the local file or folder that a service mounts at a path. Other values are unchanged. */
  hostPath(service: string, value: string): string {
    if (!value.startsWith('/')) return value;
    const mounts = this.services[service].volumes.map((mount) => mount.split(':'));
    const [source] = mounts.find(([, target]) => target === value) ?? [];
    if (source === undefined) throw new Error(`${service} mounts nothing at ${value}`);
    return join(source.startsWith('./') ? this.root : this.folder, source);
  }

  async monitor(broker: string, page: string): Promise<any> {
    return (await fetch(`http://127.0.0.1:${this.brokers.get(broker).port + 1}/${page}`)).json();
  }

  /** Starts the nodes, or replaces the running ones and keeps their volumes. */
  async startNodes(overrides: NodeJS.ProcessEnv & { DATABASE_URL: string }): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    const nodeNames = Object.keys(this.services).filter((name) => /^n\d$/.test(name));
    this.nodes = nodeNames.map((name) => {
      const { environment } = this.services[name];
      const settings = Object.entries(environment).map(([key, value]) => [
        key,
        this.hostPath(name, value),
      ]);
      const hosts = environment.NATS_URL.split(',').map((url) => new URL(url).hostname);
      return new TestNode(this.folder, {
        ...DEFAULT_GUARDS,
        ...Object.fromEntries(settings),
        NATS_URL: hosts.map((host) => this.brokers.get(host).url).join(','),
        METAD_HTTP_HOST: '127.0.0.1',
        METAD_HTTP_PORT: '0',
        ...overrides,
      });
    });
    await Promise.all(this.nodes.map((node) => node.ready()));
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    await Promise.all([...this.brokers.values()].map((broker) => broker.stop()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
