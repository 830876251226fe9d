import type { ReaderIdentity } from './admin/reader-replies.js';

export const READER_INSTANCE_PATTERN = /^[\w.-]{1,64}$/;

/** Shows only the beginning of the id, because the whole id suffices to remove the registration. */
export const formatReaderInstance = ({ instance, id }: ReaderIdentity): string =>
  `${instance}/${id.slice(0, 8)}`;

export const READER_LIMITS = {
  /** The limits on registrations and closed readers are rules of the log, so they change only with a feature level. */
  perNameMax: 4_096,
  perNamespaceMax: 16_384,
  perPartitionMax: 32_768,
  atLevel8: { perNamespaceMax: 4_096, perPartitionMax: 16_384 },
  /** A partition remembers this many closed readers, and forgets the oldest. */
  closedMax: 16_384,
  /** A node shortens the text of a reader's failure to this many bytes. */
  failureBytesMax: 200,
  /** Maximum number of readers in the `failed` of a wait, and of texts of failures in a node's survey. */
  failuresMax: 100,
  /** Maximum number of names in the `expect` of a wait. */
  expectedMax: 256,
  /** Maximum number of readers or names in one list of a reply. */
  listedMax: 1_000,
  /** Maximum number of requests of waits that a leader handles at once for one namespace. */
  waitsMax: 256,
  /** A registration with a bound lapses once no node has had its watch for this long. */
  lapseMs: 15_000,
  /** The default for the longest bound of a reader that has not been able to register yet. */
  assumeBoundMs: 60_000,
} as const;
