import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';

const ROOT = join(import.meta.dirname, '..');
const SKIPPED_FOLDERS = new Set(['node_modules', 'dist', 'data', '.git', 'out']);

function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (SKIPPED_FOLDERS.has(entry.name)) return [];
    if (entry.isDirectory()) return filesIn(path);
    return entry.isFile() ? [relative(ROOT, path)] : [];
  });
}

const pagesIn = (folder: string) => filesIn(folder).filter((file) => file.endsWith('.md'));

const proseOf = (path: string) => readFileSync(path, 'utf8').replace(/^```[^]*?^```/gm, '');

const headingsOf = (path: string) =>
  Array.from(proseOf(path).matchAll(/^#+ (.*)$/gm), ([, title = '']) => title);

/** Returns the anchors that GitHub creates for the headings of a page. */
const anchorsOf = (path: string) =>
  headingsOf(path).map((title) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

it('lists every page of the manual and the examples in the index', () => {
  const index = proseOf(join(ROOT, 'docs/README.md'));
  const links = ['docs', 'examples']
    .flatMap((folder) => pagesIn(join(ROOT, folder)))
    .map((page) => relative('docs', page));
  expect(links.filter((link) => link !== 'README.md' && !index.includes(`(${link})`))).toEqual([]);
});

describe.each(pagesIn(ROOT))('%s', (page) => {
  const path = join(ROOT, page);

  it('links only to files and headings that exist', () => {
    const links = Array.from(proseOf(path).matchAll(/\]\(([^):\s]+)\)/g), ([, link = '']) => link);
    const broken = links.filter((link) => {
      const [file = '', anchor] = link.split('#');
      const target = file === '' ? path : join(dirname(path), file);
      return !existsSync(target) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
    });
    expect(broken).toEqual([]);
  });

  it('names only source files and pages that exist', () => {
    const named = proseOf(path).matchAll(
      /`((?:libs|test|tools|docs|src\/[\w-]+)\/[\w./-]+\.\w+)`/g,
    );
    const files = Array.from(named, ([, file = '']) => file);
    expect(files.filter((file) => !existsSync(join(ROOT, file)))).toEqual([]);
  });
});

/** Matches `Retries in `, `"Node secret" in ` or nothing, and then a page with an optional anchor. */
const REFERENCE =
  /(?:(?:"([^"]+)"|\b[Ss]ee ([A-Z]\w+)) in )?(?<![\w-])((?:docs|deploy|changelog|examples|libs)\/[\w./-]+\.md)(?:#([\w-]+))?/g;

/** Returns the pages and headings that the text of a source file names. */
function referencesIn(source: string) {
  const text = source
    // A sentence can continue in the next string, or in the next line of a comment.
    .replace(/['`] \+\n *['`]/g, '')
    .replace(/\n *(?:\/\/|\*|#)? */g, ' ')
    .replace(/ in the runbook/g, ' in docs/operations/runbook.md')
    // A template can choose between two pages.
    .replace(/(docs\/[\w/-]*)\$\{[^}]*\? '([\w-]+)' : '([\w-]+)'\}\.md/g, '$1$2.md $1$3.md');
  return Array.from(text.matchAll(REFERENCE), ([, quoted, word, page = '', anchor]) => ({
    page,
    heading: quoted ?? word,
    anchor,
  }));
}

function isBroken({ page, heading, anchor }) {
  const path = join(ROOT, page);
  if (!existsSync(path)) return true;
  if (heading !== undefined && !headingsOf(path).includes(heading)) return true;
  return anchor !== undefined && !anchorsOf(path).includes(anchor);
}

describe('messages, help texts, comments, alerts, charts and the dashboard', () => {
  it.each([
    ['runbook: docs/operations/runbook.md#metadnodedown', '#metadnodedown', '#metadnode'],
    ['// See docs/operations/runbook.md.', 'runbook', 'run-book'],
    ['see "MetadNodeDown" in docs/operations/runbook.md', 'Down', 'Up'],
    ['// as "MetadNodeDown" in\n// docs/operations/runbook.md says', 'Down', 'Up'],
    ["'see MetadNodeDown ' +\n  'in the runbook'", 'Down', 'Up'],
    ["docs/operations/${isUrgent ? 'runbook' : 'monitoring'}.md", 'monitoring', 'watching'],
  ])('can name the manual as in %j', (text, right, wrong) => {
    expect(referencesIn(text).filter(isBroken)).toEqual([]);
    expect(referencesIn(text.replace(right, wrong)).filter(isBroken)).toHaveLength(1);
  });

  it('name only pages and headings that exist', () => {
    // Tests and golden files also name the pages of earlier releases.
    const references = filesIn(ROOT)
      .filter((file) => !/^test\/|\.(spec\.ts|md|png|woff2)$/.test(file))
      .flatMap((file) => {
        const text = readFileSync(join(ROOT, file), 'utf8');
        if (!/\.md\b|runbook/.test(text)) return [];
        return referencesIn(text).map((reference) => ({ file, ...reference }));
      });
    expect(references.map(({ file }) => file)).toContain('deploy/prometheus/alerts.yml');
    expect(references.filter(isBroken)).toEqual([]);
  });
});
