import { basename } from 'node:path';
import { expect, it } from '@jest/globals';
import { pagesOfPath, readPage, readPathPart } from './fixtures/manual-path.js';

const pages = pagesOfPath();

it('leads from the README to the end-to-end test', () => {
  expect([pages[0], pages.at(-1)]).toEqual(['README.md', 'docs/guides/e2e-tests.md']);
});

// Code and tables count too, as they do for `wc -w`. To make room, move facts below the link to the next page.
it('takes at most 8,000 words', () => {
  const words = pages.flatMap((page) => readPathPart(page).match(/\S+/g) ?? []);
  expect(words.length).toBeLessThanOrEqual(8_000);
});

it('links each page of the application to the next one', () => {
  const steps = pages.slice(pages.indexOf('docs/install.md'));
  const links = steps.map((page) => /Continue with \[.*?\]\((.*?)\)/.exec(readPage(page))?.[1]);
  const next = steps.slice(1).map((page) => basename(page));
  expect(links.slice(0, -1).map((link) => basename(link ?? ''))).toEqual(next);
});
