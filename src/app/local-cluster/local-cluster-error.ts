/** The error type of local clusters. */

/** An error that the user can fix. The message is one sentence. */
export class LocalClusterError extends Error {
  override readonly name = 'LocalClusterError'
  /** `USAGE` for invalid arguments, `FAILED` for an operation that failed. */
  readonly code: 'USAGE' | 'FAILED'

  constructor(code: 'USAGE' | 'FAILED', message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}
