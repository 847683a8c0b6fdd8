/** Asks a node of a local cluster whether it is ready. That its process exists says nothing about this: it may be hung. */

export interface Readiness {
  readonly isReady: boolean
  /** Why not, in a sentence; null when it is ready. */
  readonly whyNotReady: string | null
}

/** `http` is the address of its HTTP port. */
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
