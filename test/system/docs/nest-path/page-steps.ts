import { parseGuideCommands, type GuideCommand } from '../../../fixtures/cli/console-session.js';

/** What a code block tells the reader to do. */
export type Step =
  /** A `ts` block, whose first line names the file. */
  | { readonly type: 'write'; readonly path: string; readonly text: string }
  /** A `diff` block, whose first line names the file. */
  | { readonly type: 'edit'; readonly path: string; readonly text: string }
  /** A command of a `console` block, with its output. */
  | ({ readonly type: 'type' } & GuideCommand)
  /** An indented command, whose output the page does not show. */
  | { readonly type: 'run'; readonly command: string };

const BLOCK = /^```(\w+)\n(.*?)^```$|^ {4}(\S[^\n]*)$/gms;

/** Returns the steps of a page in order. Throws on a block that a reader could not follow. */
export function stepsOf(page: string): Step[] {
  return [...page.matchAll(BLOCK)].flatMap(([block, language, text = '', command]): Step[] => {
    if (command !== undefined) return [{ type: 'run', command }];
    if (language === 'text') return [];
    if (language === 'console')
      return parseGuideCommands(block).map((shown) => ({ type: 'type', ...shown }));
    const [heading, path] = /^(?:\/\/|#) (\S+\.ts)\n/.exec(text) ?? [];
    if (path === undefined) throw new Error(`this block names no file:\n${block}`);
    if (language === 'ts') return [{ type: 'write', path, text }];
    return [{ type: 'edit', path, text: text.slice(heading.length) }];
  });
}
