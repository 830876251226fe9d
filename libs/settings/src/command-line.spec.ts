import { describe, expect, it } from '@jest/globals';
import { parseCommandLine } from './command-line.js';

describe('the command line of a node', () => {
  it('takes every variable as a flag, with a space or an equals sign', () => {
    const flags = ['--node', 'n1', '--metad-http-port=0', '--nats-url', 'nats://a:1,nats://b:2'];
    expect(parseCommandLine(flags, {}).settings).toEqual({
      METAD_NODE: 'n1',
      METAD_HTTP_PORT: '0',
      NATS_URL: 'nats://a:1,nats://b:2',
    });
  });

  it('keeps an equals sign inside a value', () => {
    expect(parseCommandLine(['--database-url=postgres://h/d?a=b'], {}).settings).toEqual({
      DATABASE_URL: 'postgres://h/d?a=b',
    });
  });

  it("separates the settings from a subcommand's own flags and arguments", () => {
    const args = ['--node', 'n1', 'backups', '--at=noon'];
    const { settings, flags, positionals } = parseCommandLine(args, { at: { type: 'string' } }, 1);
    expect([settings, flags.at, positionals]).toEqual([{ METAD_NODE: 'n1' }, 'noon', ['backups']]);
  });

  it.each([
    [['--nodes', '3'], /^Unknown option '--nodes'; see metad --help$/],
    [['--node'], /'--node <value>' argument missing/],
    [['--cluster', '--node=n1'], /forget to specify the option argument for '--cluster'/],
    [['n1'], /unexpected argument n1/],
  ])('rejects %j', (args, reason) => {
    expect(() => parseCommandLine(args, {})).toThrow(reason);
  });
});
