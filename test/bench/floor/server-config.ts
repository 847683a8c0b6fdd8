/** The configuration that `transfers.ts` passes to each floor server, as JSON in its first argument. */

export interface FloorServerConfig {
  /** If absent, frames are not written to a file. */
  readonly path?: string
  readonly isDurable: boolean
  readonly frameBytes: number
  readonly fileBytes: number
}
