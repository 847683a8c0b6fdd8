/**
 * The time zones that a schedule accepts: those that `Intl` knows, except ambiguous abbreviations. A stored schedule
 * with such an abbreviation keeps the meaning that `Intl` gives it.
 */
import { RecentMap } from '../../../../../base/recent-map.ts'

/** Abbreviations that `Intl` resolves to an unexpected zone, such as Bangladesh for `BST`. */
const misreadPattern = /^(ACT|ART|AST|BST|ECT|NST|SST)$/i
/** Abbreviations that name several zones, or to which `Intl` gives no daylight-saving time. */
const ambiguousPattern = /^(AET|CST|EST|IST|MST|PST)$/i

const advice = 'use an IANA name, such as Europe/Berlin, or an ISO 8601 offset, such as +05:30'

/** Creating a formatter takes about 0.1 ms, and a listing has thousands of schedules. */
const resolved = new RecentMap<string, string>(1000)

/** Returns the name that `Intl` has for a time zone, or undefined if it does not know the zone. */
export function canonicalTimeZone(timeZone: string): string | undefined {
  if (timeZone === 'UTC') return timeZone
  try {
    const name =
      resolved.get(timeZone) ??
      new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone
    resolved.set(timeZone, name)
    return name
  } catch (cause) {
    if (cause instanceof RangeError) return undefined
    throw cause
  }
}

/** Returns a name that a new schedule accepts, with the meaning that this one has in a stored schedule. */
export function shownTimeZone(timeZone: string): string {
  const name = canonicalTimeZone(timeZone) ?? timeZone
  // Otherwise the user's name is kept, because `Intl` prefers old ones, such as Asia/Calcutta.
  const isCaseOnly = name.toLowerCase() === timeZone.toLowerCase()
  return isCaseOnly || misreadPattern.test(timeZone) ? name : timeZone
}

/** Returns why the broker rejects this time zone in a new schedule. */
export function timeZoneProblem(timeZone: string): string | undefined {
  if (misreadPattern.test(timeZone)) return abbreviationProblem(timeZone)
  const name = canonicalTimeZone(timeZone)
  // Only ICU has the SystemV zones, with the daylight-saving dates of the 1970s.
  if (name !== undefined && !name.startsWith('SystemV/')) return undefined
  return `timeZone ${JSON.stringify(timeZone)} is unknown: ${advice}`
}

/** Returns why the SDK rejects an abbreviation that the broker would accept. */
export function timeZoneAmbiguity(timeZone: string): string | undefined {
  return ambiguousPattern.test(timeZone) ? abbreviationProblem(timeZone) : undefined
}

function abbreviationProblem(timeZone: string): string {
  return `timeZone ${JSON.stringify(timeZone)} is an abbreviation, which systems read differently: ${advice}`
}
