import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../../fixtures/packages.js';

/** Returns the indented commands of a text. The lines of a command that continues are joined. */
export const commandsOf = (text: string): string[] =>
  text.replace(/\\\n +/g, '').match(/(?<=^ {4,})\S.*/gm) ?? [];

/** A page of the manual, from which a suite takes its commands. */
export class Page {
  private readonly usedTitles = new Set<string>();

  constructor(readonly text: string) {}

  static read(path: string, root = repository): Page {
    return new Page(readFileSync(join(root, path), 'utf8'));
  }

  section(title: string): string {
    const section = this.sections.find((part) => part.startsWith(`${title}\n`));
    if (section === undefined) throw new Error(`the page has no section "${title}"`);
    this.usedTitles.add(title);
    return section;
  }

  commands(title: string): string[] {
    return commandsOf(this.section(title));
  }

  /** Returns the commands of a section in the groups that its prose separates. */
  blocks(title: string): string[][] {
    const blocks = this.section(title).split('\n\n').map(commandsOf);
    return blocks.filter((commands) => commands.length > 0);
  }

  /** Returns the command in the prose of a section that begins with `start`. */
  quotedCommand(title: string, start: string): string {
    const quoted = this.section(title).match(/(?<=`)[^`]+(?=`)/g) ?? [];
    const command = quoted.find((one) => one.startsWith(start));
    if (command === undefined) throw new Error(`the section "${title}" does not quote ${start}`);
    return command;
  }

  /** Returns the titles of the sections with commands that no test has asked for. */
  listUnusedSections(): string[] {
    return this.sections
      .filter((section) => commandsOf(section).length > 0)
      .map((section) => section.slice(0, section.indexOf('\n')))
      .filter((title) => !this.usedTitles.has(title));
  }

  private get sections(): string[] {
    return this.text.split(/^#+ /m);
  }
}
