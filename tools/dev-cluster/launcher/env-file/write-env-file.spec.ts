import { chmodSync, lstatSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { applicationVariables, checkEnvFile, writeEnvFile } from './write-env-file.js';

const OLD = 'nats://127.0.0.1:10000';
const NEW = 'nats://127.0.0.1:2';
const variables = new Map([['NATS_URL', NEW]]);
let folder: string;
let file: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'metad-env-'));
  file = join(folder, '.env');
});
afterEach(() => rmSync(folder, { recursive: true }));

function edit(text: string, given = variables) {
  writeFileSync(file, text);
  writeEnvFile(file, given);
  return readFileSync(file, 'utf8');
}

describe('an env file', () => {
  it.each([
    'A=1\nNATS_URL=§\nB=2',
    '\uFEFFNATS_URL=§\r\nB=é\r\n',
    'A=1\rNATS_URL=§\r',
    '  export NATS_URL = "§"  # the "broker"\n',
    "NATS_URL='§'\nNATS_URL=§ # again\n",
    'NATS_URL: §\t\n',
    `# NATS_URL=${OLD}\nMY_NATS_URL=${OLD}\nNATS_URL_FILE=x\nNATS_URL=§\n`,
    `KEY="a \\" b\nNATS_URL=${OLD}\n"\nNATS_URL=§\n`,
    `DIR='C:\\'\nNATS_URL='§'\nB='x'\n`,
    `A="never closed\nNATS_URL=§\nB="x"\n`,
  ])('changes only in the value: %j', (text) => {
    expect(edit(text.replaceAll('§', OLD))).toBe(text.replaceAll('§', NEW));
  });

  it.each([
    ['', `NATS_URL=${NEW}\n`],
    ['A=1\r\nB=2', `A=1\r\nB=2\r\nNATS_URL=${NEW}\r\n`],
    ['export A=1\n', `export A=1\nexport NATS_URL=${NEW}\n`],
    ['NATS_URL=\nA=1\n', `NATS_URL=${NEW}\nA=1\n`],
    ['NATS_URL= # later\n', `NATS_URL=${NEW} # later\n`],
    ['NATS_URL=nats://u:p#w@own\r\n', `# NATS_URL=nats://u:p#w@own\r\nNATS_URL=${NEW}\r\n`],
    ['NATS_URL="a,\r\nb"\r\n', `# NATS_URL="a,\r\n# b"\r\nNATS_URL="${NEW}"\r\n`],
  ])('loses nothing of %j', (before, after) => {
    expect(edit(before)).toBe(after);
    expect(edit(after)).toBe(after);
  });

  it('gets quotes that fit the value', () => {
    const withValue = (value: string) => edit('A=""\n', new Map([['A', value]]));
    expect(withValue('é$b&c')).toBe("A='é$b&c'\n");
    expect(withValue("it's")).toBe('A="it\'s"\n');
    expect(() => withValue("'$")).toThrow('A has characters that no quotes can hold');
  });

  it('keeps its mode, its link and bytes that are not UTF-8', () => {
    const target = join(folder, 'target');
    writeFileSync(target, 'A=é\n', 'latin1');
    chmodSync(target, 0o640);
    symlinkSync(target, file);
    writeEnvFile(file, variables);
    expect(readFileSync(target, 'latin1')).toBe(`A=é\nNATS_URL=${NEW}\n`);
    expect([lstatSync(file).isSymbolicLink(), statSync(target).mode & 0o777]).toEqual([
      true,
      0o640,
    ]);
  });

  it('is private if it is new, and untouched if it is current', () => {
    writeEnvFile(file, variables);
    utimesSync(file, 0, 0);
    writeEnvFile(file, variables);
    expect([statSync(file).mode & 0o777, statSync(file).mtimeMs]).toEqual([0o600, 0]);
  });

  it('is refused if it cannot be edited', () => {
    writeFileSync(file, '\uFEFFA=1\n', 'utf16le');
    expect(() => checkEnvFile(file)).toThrow(`--write-env ${file}: the file is UTF-16`);
    expect(() => checkEnvFile(folder)).toThrow('the path is a folder');
    expect(() => checkEnvFile(join(folder, 'no/.env'))).toThrow('its folder does not exist');
  });

  it('gets only the variables that have a value', () => {
    const env = { METAD_SUBJECT_PREFIX: 'dev.v1' };
    const found = applicationVariables({ natsUrl: NEW, databaseUrl: '' }, env);
    expect(Object.fromEntries(found)).toEqual({ NATS_URL: NEW, ...env });
  });
});
