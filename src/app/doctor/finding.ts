/** The result type of the `sluice doctor` checks. */

/** The result of one check. If the check failed, the message says what to change. */
export interface Finding {
  readonly isOk: boolean
  /** A stable name for the check, which programs can match on. */
  readonly check: string
  readonly message: string
  /** The check does not fail, but its subject is not known to be healthy: it is off, or cannot be checked. */
  readonly isNote?: true
  /** For a background duty: how it fails (`protocol/core/api/health.ts`). */
  readonly condition?: string
}

/** A passed check. */
export function ok(check: string, message: string): Finding {
  return { isOk: true, check, message }
}

/** A fact that an operator should know, and that does not change the exit status. */
export function note(check: string, message: string): Finding {
  return { isOk: true, isNote: true, check, message }
}

/** A failed check. */
export function bad(check: string, message: string): Finding {
  return { isOk: false, check, message }
}
