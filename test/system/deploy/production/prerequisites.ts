/** The servers that the production page lists under "You need", as an administrator of Debian sets them up. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { findNatsServer } from '../../../../tools/dev-cluster/index.js';
import { eventually } from '../../../fixtures/eventually.js';
import type { Machine } from '../../../fixtures/machines/machine.js';

/** The login of an administrator of PostgreSQL who is not a superuser. */
export const DATABASE_ADMIN = { PGUSER: 'admin', PGPASSWORD: 'password-of-the-administrator' };

const BROKER_SETTINGS = `port: 4222
jetstream { store_dir: /var/lib/nats }
tls { cert_file: /etc/ssl/nats.crt, key_file: /etc/ssl/nats.key, timeout: 60 }
`;

const DATABASE_SETTINGS = `listen_addresses = '*'
port = 5432
ssl_cert_file = '/etc/ssl/db.crt'
ssl_key_file = '/etc/ssl/db.key'
`;

/** Installs the certificate of the broker or the database, which `operator` has under the machine's name. */
export async function installCertificate(operator: Machine, server: Machine): Promise<void> {
  const files = [`${server.name}.crt`, `${server.name}.key`];
  const owner = server.name === 'nats' ? 'nats' : 'postgres';
  await operator.copyTo(server, ...files);
  await server.run(`install -m 600 -o ${owner} ${files.join(' ')} /etc/ssl`);
}

/** The program is that of the other suites, so a run with a newer nats-server covers these too. */
export async function startBroker(machine: Machine): Promise<void> {
  const program = execFileSync('which', [findNatsServer()], { encoding: 'utf8' }).trim();
  await machine.write('/usr/sbin/nats-server', readFileSync(program));
  await machine.write('/etc/nats-server.conf', BROKER_SETTINGS);
  await machine.run('install -d -o nats /var/lib/nats; systemctl enable --now nats-server');
}

export async function startDatabase(machine: Machine): Promise<void> {
  const { PGUSER, PGPASSWORD } = DATABASE_ADMIN;
  await machine.write('/etc/postgresql/15/main/conf.d/site.conf', DATABASE_SETTINGS);
  await machine.run(`echo 'hostssl all all samenet scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
    systemctl enable --now postgresql`);
  await eventually('PostgreSQL accepts connections', () => machine.run('pg_isready'));
  await runAsSuperuser(
    machine,
    `CREATE ROLE ${PGUSER} LOGIN CREATEROLE CREATEDB PASSWORD '${PGPASSWORD}'`,
  );
}

/** Returns the rows, with a space between their columns. */
export async function runAsSuperuser(
  machine: Machine,
  sql: string,
  database = 'postgres',
): Promise<string[]> {
  const psql = `cd /; runuser -u postgres -- psql ${database} --no-align --tuples-only --field-separator ' ' --command "$SQL"`;
  return (await machine.run(psql, { SQL: sql })).split('\n').slice(0, -1);
}
