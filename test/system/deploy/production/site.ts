import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import type { Machine } from '../../../fixtures/machines/machine.js';
import { Network, type MachineOptions } from '../../../fixtures/machines/network.js';
import { Service } from '../../../fixtures/machines/service.js';
import {
  installDependenciesOf,
  offlineNpmCache,
  repository,
  runIn,
  tarballOf,
} from '../../../fixtures/packages.js';
import { Authority } from './authority.js';
import { commandsOf, type Page } from './page.js';
import { DATABASE_ADMIN, installCertificate, startBroker, startDatabase } from './prerequisites.js';

export const FIRST_NODES = ['n1', 'n2', 'n3'];
/** The node on whose machine the volume for backups is mounted. */
export const BACKUP_NODE = 'n1';

export const machineNameOf = (node: string): string => node.replace('n', 'metad-');

const readNpmSetting = (name: string): string =>
  runIn(repository, 'npm', ['config', 'get', name]).trim();

/** The machines of the production page, and an operator who types the manual's commands on them. */
export class Site {
  operator: Machine;
  broker: Machine;
  database: Machine;
  authority: Authority;
  private network: Network | undefined;
  private serverDependencies: string;
  /** The machines reach no registry, so npm works from a cache that `open` fills. */
  private readonly npmSettings = `registry=${readNpmSetting('registry')}\noffline=true\naudit=false\nprefix=/usr/local\n`;

  /** Provides what the page lists under "You need", and the package of the client. */
  async open(otherTarballs: readonly string[] = []): Promise<void> {
    const server = await tarballOf('server');
    const tarballs = [
      server,
      await tarballOf('client'),
      await tarballOf('metactl'),
      ...otherTarballs,
    ];
    for (const tarball of tarballs) await installDependenciesOf(tarball);
    this.serverDependencies = await installDependenciesOf(server);
    const nodeMachines = [...FIRST_NODES, 'n4'].map(machineNameOf);
    this.network = await Network.create(['operator', 'nats', 'db', ...nodeMachines]);
    [this.operator, this.broker, this.database] = await Promise.all([
      this.bootWithNpm('operator', {
        folders: { '/opt/node_modules': join(repository, 'node_modules') },
      }),
      this.network.boot('nats'),
      this.network.boot('db'),
      ...FIRST_NODES.map((node) => this.bootMachineOf(node)),
    ]);
    this.authority = await Authority.create(this.operator, 'authority');
    await this.operator.run(`cp ${this.authority.certificate} ca.pem`);
    await this.authority.issue('metad', FIRST_NODES.map(machineNameOf));
    await this.certifyServers();
    await Promise.all([startBroker(this.broker), startDatabase(this.database)]);
    for (const tarball of tarballs)
      await this.operator.write(basename(tarball), readFileSync(tarball));
  }

  async close(): Promise<void> {
    await this.network?.close();
  }

  /** Gives the broker and the database certificates of the current authority. */
  async certifyServers(): Promise<void> {
    for (const server of [this.broker, this.database]) {
      await this.authority.issue(server.name, [server.name]);
      await installCertificate(this.operator, server);
    }
  }

  /**
   * Gives a node a new machine, which replaces any earlier one. To save time, npm finds the server's
   * dependencies in place there. It installs them from nothing only on the operator's machine.
   */
  bootMachineOf(node: string): Promise<Machine> {
    return this.bootWithNpm(machineNameOf(node), {
      volume: node === BACKUP_NODE ? '/mnt/backups' : undefined,
      folders: { '/opt/metad/node_modules': this.serverDependencies },
    });
  }

  machineOf(node: string): Machine {
    return this.network.machine(machineNameOf(node));
  }

  /** Runs commands on the operator's machine. */
  type(commands: string | readonly string[], variables = {}): Promise<string> {
    return this.operator.run([commands].flat().join('\n'), { ...DATABASE_ADMIN, ...variables });
  }

  /** Runs commands of the manual on a node's machine, with the node's name in place of `n1`. */
  typeOn(node: string, commands: string | readonly string[]): Promise<string> {
    return this.machineOf(node).run(
      [commands]
        .flat()
        .join('\n')
        .replace(/(?<=[/@])n1\b/g, node),
    );
  }

  copyPackagesTo(node: string): Promise<void> {
    return this.operator.copyTo(this.machineOf(node), 'metad-server-*.tgz', 'metactl-*.tgz');
  }

  copyFolderTo(node: string): Promise<void> {
    return this.operator.copyTo(this.machineOf(node), `setup/nodes/${node}`);
  }

  /** Adds the line that the production page gives for Debian to the broker's configuration. */
  async addInclude(page: Page): Promise<void> {
    const line = page.quotedCommand('Prepare the broker', 'include nats/');
    await this.broker.run(`echo '${line}' >>/etc/nats-server.conf`);
  }

  /**
   * Runs the commands of the production page, and makes `metad` the default context. Returns the output
   * of the first and the last step.
   */
  async goToProduction(page: Page): Promise<{ setUp: string; check: string }> {
    const setUp = await this.type(page.commands('Write the set-up'));
    await this.type(page.commands('Prepare the database'), { PGUSER: '' });
    await this.typeOnBroker(page.commands('Prepare the broker'));
    const start = async (node: string): Promise<void> => {
      await this.copyPackagesTo(node);
      await this.copyFolderTo(node);
      await this.typeOn(node, page.commands('Start the nodes'));
    };
    await Promise.all(FIRST_NODES.map(start));
    await this.waitUntilReady(FIRST_NODES);
    await this.typeOn(BACKUP_NODE, page.commands('Schedule backups and verifications'));
    const check = await this.type(page.commands('Check the result'));
    await this.type('echo metad >~/.config/nats/context.txt');
    return { setUp, check };
  }

  /** Runs a `metad setup` and then the commands that it prints, each on its machine. Returns its output. */
  async changeSetUp(command: string): Promise<string> {
    const output = await this.type(command);
    await this.followPrintedCommands(output);
    return output;
  }

  /** Runs the first `count` groups of the printed commands. No variable names the administrator's role for them. */
  async followPrintedCommands(output: string, count = Infinity): Promise<void> {
    const blocks = [...output.matchAll(/^On (.+):\n((?:\n* {4}.*\n)+)/gm)];
    expect(blocks.flatMap(([block]) => commandsOf(block))).toEqual(commandsOf(output));
    for (const [, place, block] of blocks.slice(0, count)) {
      const commands = commandsOf(block).join('\n');
      if (place === 'your own machine') await this.type(commands, { PGUSER: '' });
      else if (place === "each broker's machine, as root") await this.typeOnBroker([commands]);
      else {
        const [, number] = /^metad-(\d)\.example\.org, as root$/.exec(place) ?? [];
        if (number === undefined) throw new Error(`there is no machine for "On ${place}:"`);
        if (commands.includes('.tgz')) await this.copyPackagesTo(`n${number}`);
        if (commands.includes('setup/')) await this.copyFolderTo(`n${number}`);
        await this.machineOf(`n${number}`).run(commands);
      }
    }
  }

  /** Waits until the current process of each node has logged that it is ready. */
  async waitUntilReady(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) {
      await eventually(`${node} is ready`, async () => {
        const log = await this.readLogOfProcess(node);
        if (!log.includes('"msg":"ready"'))
          throw new Error(`its log ends with:\n${log.slice(-2_000)}`);
        return true;
      });
    }
  }

  /** Returns what a node has logged since its last start. */
  async readLogOfProcess(node: string): Promise<string> {
    const [machine, unit] = [this.machineOf(node), `metad@${node}`];
    const id = await machine.readProperty(unit, 'InvocationID');
    return machine.readJournal(unit, `_SYSTEMD_INVOCATION_ID=${id}`);
  }

  waitUntilHealthy(): Promise<string> {
    return eventually('no warning remains', () => this.type('metactl check health --strict'));
  }

  /** Starts a program on the operator's machine, with the login in the file `login` of the set-up. */
  startService(unit: string, command: string, login = 'application.env'): Promise<Service> {
    const properties = [
      `EnvironmentFile=/root/setup/${login}`,
      'Environment=NODE_EXTRA_CA_CERTS=/root/ca.pem SSL_CERT_FILE=/root/ca.pem',
    ];
    return Service.start(this.operator, unit, command, properties);
  }

  private async typeOnBroker(commands: readonly string[]): Promise<void> {
    await this.operator.copyTo(this.broker, 'setup/*broker*');
    await this.broker.run(commands.join('\n'));
  }

  private async bootWithNpm(name: string, { volume, folders }: MachineOptions): Promise<Machine> {
    const machine = await this.network.boot(name, {
      volume,
      folders: { ...folders, '/root/.npm': offlineNpmCache },
    });
    await machine.write('.npmrc', this.npmSettings);
    return machine;
  }
}
