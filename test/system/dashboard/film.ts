import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { pause } from '../../fixtures/eventually.js';

const framesPerSecond = 4;

/** Records the page as a GIF at `path` while `body` runs. Needs `ffmpeg` on the PATH. */
export async function film(page: Page, path: string, body: () => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'metad-film-'));
  let isOver = false;
  const filming = (async () => {
    for (let at = 0; !isOver; at += 1) {
      const next = pause(1_000 / framesPerSecond);
      writeFileSync(join(folder, `${String(at).padStart(4, '0')}.png`), await page.screenshot());
      await next;
    }
  })();
  try {
    await body();
  } finally {
    isOver = true;
    await filming;
  }
  // A small palette generated from the frames is enough, because the page is mostly one colour.
  const colours = 'split[a][b];[a]palettegen=max_colors=64[p];[b][p]paletteuse=dither=none';
  const frames = ['-framerate', String(framesPerSecond), '-i', join(folder, '%04d.png')];
  execFileSync('ffmpeg', ['-y', '-loglevel', 'error', ...frames, '-vf', colours, path]);
  rmSync(folder, { recursive: true, force: true });
}
