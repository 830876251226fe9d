// The commands of the newest release's README must still work on today's file of its kinds.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { normalizeOutput, parseGuideCommands } from '../../../fixtures/cli/console-session.js';
import { GuideFolder } from '../../../fixtures/cli/guide-folder.js';
import { toFirstCommandOutput } from '../../../fixtures/cli/metactl-retries.js';
import { describeWith } from '../../../fixtures/needs.js';
import { repository, runIn } from '../../../fixtures/packages.js';
import { missingHistory, newestRelease } from '../../../fixtures/releases.js';

const { name, commit } = newestRelease;

describeWith(missingHistory(commit), `the README of release ${name}`, () => {
  let folder: GuideFolder;

  beforeAll(() => (folder = new GuideFolder()).start('--nodes', '1'));
  afterAll(() => folder.close());

  it('moves a tenant, and every command prints what is shown', async () => {
    const commands = parseGuideCommands(runIn(repository, 'git', ['show', `${commit}:README.md`]));
    expect(commands.map(({ command }) => command).join()).toContain('MoveTenant');
    const shell = folder.shell();
    try {
      for (const { command, output } of commands) {
        const printed = toFirstCommandOutput(command, await shell.type(command));
        expect([command, normalizeOutput(printed)]).toEqual([command, normalizeOutput(output)]);
      }
    } finally {
      shell.close();
    }
  });
});
