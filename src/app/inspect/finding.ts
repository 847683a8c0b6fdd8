/** The result type of `sluice log verify`. */

/** One problem in a log directory. */
export interface Finding {
  readonly what: 'directory' | 'table' | 'row' | 'log' | 'file' | 'extent' | 'journal' | 'snapshot'
  readonly name: string
  readonly problem: string
}
