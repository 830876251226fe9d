/**
 * Edits the text of an env file, in the syntax that dotenv, `node --env-file` and shells have in
 * common. Only the values of the given variables change.
 */

/** A quoted value may span lines. As in dotenv, a quote counts only if it ends the value. */
const QUOTED = /(?<quote>['"`])(?:\\[^]|(?!\k<quote>)[^\\])*\\?\k<quote>(?=[ \t]*(?:#|$))/;
/** As in a shell, a comment begins only after a blank. */
const UNQUOTED = /(?:(?!(?<=[ \t])#)[^ \t\r\n]|[ \t]+(?=[^ \t\r\n#]))*/;
const HEAD = /^(?<head>[ \t]*(?:export[ \t]+)?(?<name>[\w.-]+)(?:[ \t]*=|:(?=[ \t]))[ \t]*)/;
const ASSIGNMENT = new RegExp(`${HEAD.source}(?<value>${QUOTED.source}|${UNQUOTED.source})`, 'gm');

/** Returns true if a replaced value is to remain in the file as a comment. */
export type KeepsValue = (value: string) => boolean;

/** Sets every assignment of the variables, and appends those that the text lacks. */
export function setVariables(
  text: string,
  variables: ReadonlyMap<string, string>,
  keepsValue: KeepsValue,
): string {
  const newline = /\r\n|\n|\r/.exec(text)?.[0] ?? '\n';
  const missing = new Map(variables);
  const assignments = [...text.matchAll(ASSIGNMENT)];
  let edited = '';
  let offset = 0;
  for (const { 0: line, index, groups = {} } of assignments) {
    const { head = '', name = '', value = '', quote = '' } = groups;
    const wanted = variables.get(name);
    const present = quote === '' ? value : value.slice(1, -1);
    missing.delete(name);
    if (wanted === undefined || wanted === present) continue;
    edited += text.slice(offset, index);
    offset = index + line.length;
    if (present !== '' && keepsValue(present))
      edited += `${line.replace(/^/gm, commentOut)}${newline}`;
    const isBeforeComment = text[offset] === '#';
    const start = isBeforeComment && value === '' ? head.replace(/=[ \t]+$/, '=') : head;
    edited += `${start}${quoteValue(name, wanted, quote)}${isBeforeComment ? ' ' : ''}`;
  }
  edited += text.slice(offset);
  if (missing.size > 0 && /[^\r\n]$/.test(edited)) edited += newline;
  // A file that a shell reads passes on only the variables that it exports.
  const isExported = assignments.some(([line]) => /^\s*export\s/.test(line));
  for (const [name, value] of missing)
    edited += `${isExported ? 'export ' : ''}${name}=${quoteValue(name, value, '')}${newline}`;
  return edited;
}

/** `^` also matches between the two characters of CRLF, where no line begins. */
const commentOut = (_: string, at: number, text: string): string =>
  text[at - 1] === '\r' && text[at] === '\n' ? '' : '# ';

/** Uses no escapes, because the readers of env files disagree about them. */
function quoteValue(name: string, value: string, preferred: string): string {
  const fitting = [
    /^[\w./:,@%+=?-]*$/.test(value) && '',
    !/['\r\n]/.test(value) && "'",
    !/["$`\\\r\n]/.test(value) && '"',
  ].filter((quote) => quote !== false);
  const quote = fitting.includes(preferred) ? preferred : fitting[0];
  if (quote === undefined)
    throw new Error(`${name} has characters that no quotes can hold; percent-encode them`);
  return `${quote}${value}${quote}`;
}
