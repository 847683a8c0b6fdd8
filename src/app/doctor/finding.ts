/** The result type of the `sluice doctor` checks. */

/** The result of one check. If the check failed, the message says what to change. */
export interface Finding {
  readonly isOk: boolean
  /** A stable name for the check, which programs can match on. */
  readonly check: string
  readonly message: string
}

/** A passed check. */
export function ok(check: string, message: string): Finding {
  return { isOk: true, check, message }
}

/** A failed check. */
export function bad(check: string, message: string): Finding {
  return { isOk: false, check, message }
}
