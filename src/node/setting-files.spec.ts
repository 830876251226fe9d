import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { readTokensFile } from '@metad/settings/tokens-file.js';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { brokerTlsOptions } from '@metad/settings/broker/broker-tls.js';
import { formatConfiguration } from './config-print.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-settings-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(name: string, content: string | Buffer): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le');
const merge = (content: string | Buffer, environment = {}) =>
  mergeSettingsFromAllSources(
    {},
    {
      METAD_CONFIG_FILE: fileWith('settings.yaml', content),
      ...environment,
    },
  );

describe('a settings file', () => {
  const digits = 'METAD_NODE: 007\r\nMETAD_CLUSTER: 2e2\r\nMETAD_ZONE: 0x10\r\n';

  it('gives its values as they are written', () => {
    const { environment, warnings } = merge(utf16(digits), { METAD_DATA_DIR: folder });
    expect(environment).toMatchObject({
      METAD_NODE: '007',
      METAD_CLUSTER: '2e2',
      METAD_ZONE: '0x10',
    });
    expect(warnings).toEqual([]);
  });

  it('keeps the numeric value of a size', () => {
    expect(merge('METAD_MEMORY_MAX: 2e9').environment['METAD_MEMORY_MAX']).toBe('2000000000');
  });

  it.each(['0012345', '12345678901234567890123456789012', '12345e678901234567890123'])(
    'refuses the node secret %s unless it is quoted or overridden',
    (secret) => {
      const read = (text, environment = {}) =>
        merge(`METAD_NODE_SECRET: ${text}`, environment).environment['METAD_NODE_SECRET'];
      expect(() => read(secret)).toThrow(/^METAD_NODE_SECRET: .*in quotes/);
      expect(() => read(secret)).not.toThrow('12345');
      expect(read(`'${secret}'`)).toBe(secret);
      expect(read(secret, { METAD_NODE_SECRET: 'other' })).toBe('other');
    },
  );

  it('accepts an unquoted node secret whose numeric value has the same digits', () => {
    const { environment } = merge('METAD_NODE_SECRET: 1234567890123456');
    expect(environment['METAD_NODE_SECRET']).toBe('1234567890123456');
  });

  it('says how to save a file with an invalid byte', () => {
    expect(() => merge(Buffer.from('METAD_NODE: a\nMETAD_DATA_DIR: /é', 'latin1'))).toThrow(
      /save it as UTF-8/,
    );
  });
});

describe('a secret file', () => {
  const read = (content: Buffer, variable = 'METAD_NODE_SECRET_FILE') =>
    mergeSettingsFromAllSources({}, { [variable]: fileWith('secret', content) });

  it('may be UTF-16', () => {
    expect(read(utf16('nats://b\r\n'), 'NATS_URL_FILE').environment['NATS_URL']).toBe('nats://b');
  });

  it.each([
    '9f41e2c07788a1b3',
    '4100e2c07788a1b3',
    'fffee2c07788a1b3',
    '504b030477f8a1b3',
    'fffe6100620063006400650066006700',
  ])('keeps the node secret of the bytes %s, with a warning', (hex) => {
    const bytes = Buffer.from(hex, 'hex');
    expect(read(bytes).environment['METAD_NODE_SECRET']).toBe(bytes.toString('utf8'));
    const environment = { METAD_NODE_SECRET_FILE: join(folder, 'secret'), NATS_URL: 'nats://b' };
    expect(formatConfiguration(['--node', 'n1'], environment)).toMatchObject({
      faults: [],
      warnings: [{ variable: 'METAD_NODE_SECRET_FILE', reason: expect.stringMatching(/UTF-8/) }],
    });
  });

  it('is rejected if a password in a URL would be changed', () => {
    expect(() => read(Buffer.from('postgres://u:é@h/d', 'latin1'), 'DATABASE_URL_FILE')).toThrow(
      /DATABASE_URL_FILE.*not UTF-8 text/,
    );
  });
});

describe('a tokens file', () => {
  const entry = (name: string, hash: string) =>
    `  - name: ${name}\n    role: writer\n    namespaces: [2024]\n    sha256: ${hash.repeat(32)}\n`;
  const read = (content: string | Buffer) => readTokensFile(fileWith('tokens.yaml', content));

  it('may be UTF-16, with numeric names and hashes in either case', () => {
    expect(read(utf16(`tokens:\n${entry('007', '12')}${entry('b', 'AF')}`)).entries).toMatchObject([
      { name: '007', namespaces: ['2024'], hash: Buffer.alloc(32, 0x12) },
      { name: 'b', hash: Buffer.alloc(32, 0xaf) },
    ]);
  });

  it('names the line of an appended second list, and of an invalid field', () => {
    expect(read(`tokens:\n${entry('a', 'aa')}tokens:\n${entry('b', 'bb')}`).faults).toEqual([
      expect.stringMatching(/^line 6: the key "tokens" appears twice/),
    ]);
    expect(read(`tokens:\n${entry('a', 'zz')}`).faults).toEqual([
      'line 5: tokens.0.sha256: must be 64 hexadecimal digits',
    ]);
  });
});

it('reads the certificates of the broker anew for each connection', () => {
  const options = brokerTlsOptions({ ca: fileWith('ca', 'old'), cert: null, key: null }, false);
  expect({ ...options }).toEqual({ ca: 'old\n', handshakeFirst: false });
  fileWith('ca', utf16('new'));
  expect(options.ca).toBe('new\n');
});
