/**
 * The error for a node that fails to start or to be formatted. It has a code for programs and a message for the
 * operator, which the CLI prints before it exits.
 */

export type StartFailureCode =
  | 'INVALID_CONFIG'
  | 'NOT_FORMATTED'
  | 'ALREADY_FORMATTED'
  | 'FOREIGN_DIRECTORY'
  | 'WRONG_CLUSTER_ID'
  | 'DIRECTORY_IN_USE'
  | 'PORT_IN_USE'
  | 'DUPLICATE_NODE_ID'
  | 'STORAGE_FAILED'
  | 'TIMED_OUT'
  | 'CLOSED'

/** Thrown by `Node.start` and `formatNode`, which leave nothing running. */
export class StartFailure extends Error {
  override readonly name = 'StartFailure'
  readonly code: StartFailureCode

  constructor(code: StartFailureCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}
