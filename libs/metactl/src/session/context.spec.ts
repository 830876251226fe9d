import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { resolveConnectionSettings } from './context.js';

const LOCAL = ['nats://127.0.0.1:4222'];
let home: string;
let printed: string;

const pathOf = (name: string) => join(home, '.config/nats', name);
const select = (text: string) => writeFileSync(pathOf('context.txt'), text);
const save = (name: string, fields: object) =>
  writeFileSync(pathOf(`context/${name}.json`), JSON.stringify(fields));
const brokerOf = (env = {}, flag?: string) =>
  resolveConnectionSettings(flag, { XDG_CONFIG_HOME: join(home, '.config'), ...env }).broker;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'metad-context-'));
  mkdirSync(pathOf('context'), { recursive: true });
  printed = '';
  jest.spyOn(process.stderr, 'write').mockImplementation((text) => ((printed += text), true));
});
afterEach(() => {
  jest.restoreAllMocks();
  rmSync(home, { recursive: true });
});

describe('the context of metactl', () => {
  it.each(['prod.eu', 'ann@prod', 'prod eu', 'zürich', 'x'.repeat(65)])(
    'may be named %s',
    (name) => {
      save(name, { url: 'a' });
      expect(brokerOf({}, name).servers).toEqual(['a']);
      expect(brokerOf({ NATS_CONTEXT: name }).servers).toEqual(['a']);
      select(`${name}\n`);
      expect(brokerOf().servers).toEqual(['a']);
    },
  );

  it('may be the path of a file', () => {
    save('prod', { url: 'a' });
    expect(brokerOf({ NATS_CONTEXT: pathOf('context/prod.json') }).servers).toEqual(['a']);
  });

  it('is chosen by --context, NATS_URL, NATS_CONTEXT and context.txt, in that order', () => {
    for (const name of ['flag', 'variable', 'file']) save(name, { url: name });
    select('file');
    const env = { NATS_URL: 'url', NATS_CONTEXT: 'variable' };
    expect(brokerOf(env, 'flag').servers).toEqual(['flag']);
    expect(brokerOf(env).servers).toEqual(['url']);
    expect(brokerOf({ ...env, NATS_URL: '' }).servers).toEqual(['variable']);
    expect(brokerOf({ NATS_CONTEXT: '' }).servers).toEqual(['file']);
  });

  it('is in the home folder if XDG_CONFIG_HOME is empty', () => {
    save('prod', { url: 'a' });
    select('prod');
    expect(brokerOf({ XDG_CONFIG_HOME: '', HOME: home }).servers).toEqual(['a']);
  });

  it('must exist, however it is chosen', () => {
    const unknown = 'unknown NATS context "no.such"';
    expect(() => brokerOf({}, 'no.such')).toThrow(unknown);
    expect(() => brokerOf({ NATS_CONTEXT: 'no.such' })).toThrow(unknown);
    select('no.such');
    expect(() => brokerOf()).toThrow(unknown);
    expect(() => brokerOf({}, '')).toThrow('unknown NATS context ""');
  });

  it.each([
    ['a folder', () => mkdirSync(pathOf('context.txt'))],
    ['a broken link', () => symlinkSync('gone', pathOf('context.txt'))],
  ])('is an error if context.txt is %s', (_what, create) => {
    create();
    expect(() => brokerOf()).toThrow('context.txt cannot be read');
  });

  it('causes a warning if its folder cannot be searched', () => {
    symlinkSync('loop', join(home, 'loop'));
    expect(brokerOf({ XDG_CONFIG_HOME: join(home, 'loop') }).servers).toEqual(LOCAL);
    expect(printed).toMatch(/^warning: .*ELOOP.*nats:\/\/127\.0\.0\.1:4222/);
  });

  it.each([{ url: ['a', 'b'] }, { URL: 'a' }, { servers: 'a' }, { url: '', nsc: 'nsc://o/a/u' }])(
    'is an error if metactl cannot use the broker of %j',
    (fields) => {
      save('prod', fields);
      expect(() => brokerOf({}, 'prod')).toThrow('"url" must be a string');
    },
  );

  it('leads to the local broker if none is chosen, or if it names no broker', () => {
    expect(brokerOf().servers).toEqual(LOCAL);
    expect(brokerOf({ XDG_CONFIG_HOME: '/dev/null' }).servers).toEqual(LOCAL);
    select('\n');
    expect(brokerOf().servers).toEqual(LOCAL);
    save('local', { url: '', nsc: '', user: 'ann' });
    expect(brokerOf({}, 'local').servers).toEqual(LOCAL);
    expect(printed).toBe('');
  });

  it('is strict about the certificate unless it or the environment says otherwise', () => {
    save('strict', { tls_strict_host: true });
    save('lax', { tls_strict_host: false });
    save('plain', {});
    const accepted = (NATS_TLS_STRICT_HOST) =>
      ['strict', 'lax', 'plain'].filter(
        (name) => brokerOf({ NATS_TLS_STRICT_HOST }, name).acceptsLocalhostCertificate,
      );
    expect([undefined, 'off', 'on'].map(accepted)).toEqual([['lax'], ['lax', 'plain'], []]);
    expect(printed).toBe('');
  });

  it("has its own role, because METAD_BROKER_ROLE describes the environment's login", () => {
    save('admin', {});
    save('app', { broker_role: 'service' });
    const env = { METAD_BROKER_ROLE: 'service' };
    expect(brokerOf(env).isService).toBe(true);
    expect(brokerOf(env, 'admin').isService).toBeUndefined();
    expect(brokerOf({}, 'app').isService).toBe(true);
    expect(() => brokerOf({ METAD_BROKER_ROLE: 'app' })).toThrow('must be service or empty');
  });
});
