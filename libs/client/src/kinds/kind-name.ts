import type { KindRecords } from './catalog.js';

/** The name of a built-in kind, or of a kind whose types the application has added to the catalog. */
export type KindName = keyof KindRecords;
