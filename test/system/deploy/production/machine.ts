import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const NOBODY = { uid: 65_534, gid: 65_534 };
const mayRunAsNobody = spawnSync('/usr/bin/env', ['node', '--version'], NOBODY).status === 0;
/** The ids of the users `metad` and `nats`. Only root can give them ids other than its own. */
const SERVICE_USER = mayRunAsNobody ? NOBODY : { uid: process.getuid(), gid: process.getgid() };

/** A test must not create users, so these programs replace the users' names with `SERVICE_USER`. */
const STAND_INS = {
  useradd: 'true',
  chown: `[ "$1" = metad:metad ] && shift && exec /bin/chown ${SERVICE_USER.uid}:${SERVICE_USER.gid} "$@"`,
  install: `for word; do
    case $last in -o) word=${SERVICE_USER.uid} ;; -g) word=${SERVICE_USER.gid} ;; esac
    last=$word; shift; set -- "$@" "$word"
  done
  exec /usr/bin/install "$@"`,
};

interface Service {
  readonly child: ChildProcess;
  readonly closed: Promise<unknown[]>;
  log: string;
}

/**
 * A root directory on which an operator types commands. It stands in for systemd too: it runs a unit's own
 * commands, with the unit's environment and user, but without its sandbox.
 */
export class Machine {
  readonly root = mkdtempSync(join(tmpdir(), 'metad-machine-'));
  readonly home = join(this.root, 'home');
  readonly services = new Map<string, Service>();
  readonly enabledTimers: string[] = [];
  private readonly path = `${this.root}/bin:${process.env['PATH']}`;

  constructor() {
    chmodSync(this.root, 0o755);
    for (const folder of ['bin', 'lib', 'home', 'etc/nats', 'etc/systemd/system'])
      mkdirSync(join(this.root, folder), { recursive: true });
    for (const [name, script] of Object.entries(STAND_INS))
      writeFileSync(join(this.root, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Runs a command in the operator's home, and returns its output. Throws if the command fails. */
  async type(command: string, variables = {}): Promise<string> {
    if (command.startsWith('systemctl ')) return this.systemctl(command.split(' ').slice(1));
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(METAD|NATS|DATABASE|XDG|NODE_OPTIONS)/.test(name),
    );
    const env = {
      npm_config_userconfig: join(homedir(), '.npmrc'),
      npm_config_cache: join(homedir(), '.npm'),
      ...Object.fromEntries(inherited),
      npm_config_prefix: this.root,
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
      PATH: this.path,
      HOME: this.home,
      ...variables,
    };
    try {
      const script = `exec 2>&1\n${command}`;
      return (await promisify(execFile)('bash', ['-ec', script], { cwd: this.home, env })).stdout;
    } catch (error) {
      throw new Error(`${command}\nexited with ${error.code}:\n${error.stdout}`, { cause: error });
    }
  }

  async close(): Promise<void> {
    for (const unit of [...this.services.keys()]) await this.stop(unit, 'SIGKILL');
    rmSync(this.root, { recursive: true, force: true });
  }

  async stop(unit: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.services.get(unit)?.child.kill(signal);
    await this.services.get(unit)?.closed;
  }

  private async systemctl([operation, ...words]: string[]): Promise<string> {
    if (!['enable', 'start', 'restart', 'stop'].includes(operation))
      throw new Error(`unknown operation ${operation}`);
    const handle = async (unit: string) => {
      if (unit.endsWith('.timer')) {
        if (this.readUnit(unit)('OnCalendar').length > 0) this.enabledTimers.push(unit);
        return '';
      }
      if (operation === 'stop' || operation === 'restart') await this.stop(unit);
      const starts = operation === 'enable' ? words.includes('--now') : operation !== 'stop';
      return starts ? this.start(unit) : '';
    };
    const jobs = new Map();
    for (const unit of words.filter((word) => word !== '--now')) {
      const file = unit.endsWith('.timer') ? unit : `${unit.replace(/@.*/, '@')}.service`;
      const after = this.readUnit(file)('After').flatMap((names) => names.split(' '));
      const earlier = Promise.all(after.map((name) => jobs.get(name)));
      jobs.set(
        `${unit}.service`,
        earlier.then(() => handle(unit)),
      );
    }
    return (await Promise.all(jobs.values())).join('');
  }

  /** Returns a function that gives the values of one of a unit's settings. */
  private readUnit(file: string, instance = '') {
    const text = readFileSync(join(this.root, 'etc/systemd/system', file), 'utf8');
    const lines = text.replaceAll('%i', instance).split('\n');
    return (name: string) =>
      lines
        .filter((line) => line.startsWith(`${name}=`))
        .map((line) => line.slice(name.length + 1));
  }

  /** Returns the output of a job when it has ended, and nothing for any other service. */
  private async start(unit: string): Promise<string> {
    const [, template, instance] = /^([^@]+@?)(.*)$/.exec(unit);
    const values = this.readUnit(`${template}.service`, instance);
    const assignments = [
      ...values('Environment'),
      ...values('EnvironmentFile').map((file) => `. ${file}`),
    ];
    const printed = await promisify(execFile)(
      '/bin/sh',
      ['-aec', [...assignments, 'env -0'].join('\n')],
      { env: { PATH: this.path } },
    );
    const env = Object.fromEntries(
      printed.stdout
        .split('\0')
        .slice(0, -1)
        .map((pair) => pair.split(/=(.*)/s, 2)),
    );
    const options = {
      env,
      cwd: values('WorkingDirectory')[0] ?? '/',
      ...(values('User').length > 0 && SERVICE_USER),
    };
    let output = '';
    for (const command of values('ExecStart')) {
      const [program, ...args] = command.split(' ');
      const child = spawn(program, args, options);
      const service = { child, closed: once(child, 'close'), log: '' };
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk) => (service.log += chunk));
      this.services.set(unit, service);
      if (!values('Type').includes('oneshot')) break;
      const [code] = await service.closed;
      if (code !== 0) throw new Error(`${command}\nexited with ${code}:\n${service.log}`);
      output += service.log;
    }
    return output;
  }
}
