import { randomInt } from 'node:crypto';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import pg from 'pg';
import { findNatsServer } from '../../../../tools/dev-cluster/index.js';
import type { OwnPostgres } from '../../../fixtures/own-postgres.js';
import { tarballOf } from '../../../fixtures/packages.js';
import { testPort } from '../../../fixtures/ports.js';
import type { Machine } from './machine.js';

export const ADMIN_PASSWORD = 'password-of-the-administrator';

/**
 * Provides what the production page lists under "You need". Returns a function that replaces the page's
 * addresses with those on the loopback, and puts the machine's root directory before its paths.
 */
export async function providePrerequisites(machine: Machine, postgres: OwnPostgres) {
  const { root, home } = machine;
  // Each node has an address of its own, so that all of them can use the default ports.
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const brokerAddress = `127.0.0.1:${await testPort()}`;
  await createCertificate(machine, ['127.0.0.1', ...[1, 2, 3].map((node) => `${network}.${node}`)]);
  installBroker(machine, brokerAddress);
  await secureDatabase(machine, postgres);
  for (const name of ['server', 'metactl', 'client'] as const) {
    const tarball = await tarballOf(name);
    copyFileSync(tarball, join(home, basename(tarball)));
  }
  return (command: string) =>
    command
      .replace(/metad-(\d)\.example\.org/g, `${network}.$1`)
      .replace('nats.example.org:4222', brokerAddress)
      .replace('db.example.org:5432', new URL(postgres.url).host)
      .replace(/(?<=^| )\/(etc|opt|var|mnt)\//g, `${root}$&`)
      .replace(/^metad init /, `$&--root ${root} `);
}

function createCertificate(machine: Machine, addresses: string[]) {
  const create =
    'openssl req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1';
  const names = addresses.map((address) => `IP:${address}`).join();
  return machine.type(`${create} -keyout ca.key -out ca.pem -subj /CN=authority
    ${create} -keyout metad.key -out metad.crt -subj /CN=servers -CA ca.pem -CAkey ca.key \
      -addext basicConstraints=CA:FALSE -addext subjectAltName=${names}`);
}

function installBroker({ root, home }: Machine, address: string) {
  const file = `${root}/etc/nats/nats-server.conf`;
  const tls = `tls { cert_file: "${home}/metad.crt", key_file: "${home}/metad.key", timeout: 60 }`;
  writeFileSync(file, `listen: "${address}"\n${tls}\n`);
  const unit = `[Service]\nExecStart=${findNatsServer()} -c ${file}\n`;
  writeFileSync(`${root}/etc/systemd/system/nats-server.service`, unit);
}

/** Turns TLS on, and creates an administrator who is not a superuser. */
async function secureDatabase({ home }: Machine, { url }: OwnPostgres) {
  const superuser = new pg.Client(url);
  await superuser.connect();
  // The server writes the files itself, because it must own its key.
  for (const type of ['crt', 'key']) {
    const text = pg.escapeLiteral(readFileSync(join(home, `metad.${type}`), 'utf8'));
    await superuser.query(
      `COPY (SELECT regexp_split_to_table(${text}, '\n')) TO PROGRAM 'cat > server.${type}'`,
    );
  }
  await superuser.query('ALTER SYSTEM SET ssl = on');
  await superuser.query('SELECT pg_reload_conf()');
  await superuser.query(`CREATE ROLE admin LOGIN CREATEROLE CREATEDB PASSWORD '${ADMIN_PASSWORD}'`);
  await superuser.query(`CREATE ROLE postgres LOGIN SUPERUSER PASSWORD '${ADMIN_PASSWORD}'`);
  await superuser.end();
  // The fixture's own role and database have the names that the page uses.
  const other = new pg.Client(
    `postgres://postgres:${ADMIN_PASSWORD}@${new URL(url).host}/postgres`,
  );
  await other.connect();
  await other.query('DROP DATABASE metad');
  await other.query('ALTER ROLE metad RENAME TO bootstrap');
  await other.end();
}
