/** Queries the readiness endpoint of a local node. A running process is not enough, because it may be hung. */

export interface Readiness {
  readonly isReady: boolean
  /** The reason, or null if the node is ready. */
  readonly whyNotReady: string | null
}

/** `http` is the node's HTTP address, as `host:port`. */
export async function readinessOf(http: string, timeoutMs: number): Promise<Readiness> {
  try {
    const response = await fetch(`http://${http}/readyz`, {
      signal: AbortSignal.timeout(timeoutMs),
    })
    const reason = (await response.text()).trim().replace(/^not ready: /, '')
    return { isReady: response.ok, whyNotReady: response.ok ? null : reason }
  } catch {
    return { isReady: false, whyNotReady: `Its HTTP port ${http} does not respond.` }
  }
}
