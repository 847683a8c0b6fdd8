/**
 * The time zones that a schedule accepts. `Intl` also resolves abbreviations. One that it reads as most people do is
 * accepted with a warning. A new schedule cannot use the others, such as `BST`, which it takes for Bangladesh, and a
 * stored one keeps the meaning of `Intl`.
 */
import { RecentMap } from '../../base/recent-map.ts'

/** The zones that people mean by an abbreviation, the likeliest first. */
const abbreviations: readonly (readonly [names: string, ...zones: string[]])[] = [
  ['ACT ACST ACDT', 'Australia/Adelaide', 'Australia/Darwin'],
  ['AET AEST AEDT', 'Australia/Sydney', 'Australia/Brisbane'],
  ['AKST AKDT', 'America/Anchorage'],
  ['ART', 'America/Argentina/Buenos_Aires'],
  ['AST ADT', 'America/Halifax', 'America/Puerto_Rico', 'Asia/Riyadh'],
  ['BRT', 'America/Sao_Paulo'],
  ['BST', 'Europe/London', 'Asia/Dhaka'],
  ['CET CEST MET MEZ', 'Europe/Berlin', 'Europe/Paris', 'Africa/Algiers'],
  ['CST CDT CT', 'America/Chicago', 'Asia/Shanghai', 'America/Mexico_City', 'America/Havana'],
  ['EAT', 'Africa/Nairobi'],
  ['ECT', 'America/Guayaquil', 'Europe/Paris'],
  ['EET EEST', 'Europe/Athens', 'Africa/Cairo'],
  ['EST EDT ET', 'America/New_York', 'America/Panama'],
  ['HKT', 'Asia/Hong_Kong'],
  ['IST', 'Asia/Kolkata', 'Europe/Dublin', 'Asia/Jerusalem'],
  ['KST', 'Asia/Seoul'],
  ['MSK', 'Europe/Moscow'],
  ['MST MDT MT', 'America/Denver', 'America/Phoenix'],
  ['NST', 'America/St_Johns', 'Pacific/Auckland'],
  ['NZST NZDT', 'Pacific/Auckland'],
  ['PST PDT PT', 'America/Los_Angeles', 'Asia/Manila'],
  ['SGT SST', 'Asia/Singapore', 'Pacific/Pago_Pago'],
  ['WET WEST', 'Europe/Lisbon'],
]

/** The abbreviations that `Intl` does not resolve to their likeliest zone. */
const misreadPattern = /^(ACT|ART|AST|BST|ECT|NST|SST)$/i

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

/** Returns why a new schedule cannot have this time zone, with the likely candidates. */
export function timeZoneProblem(timeZone: string): string | undefined {
  const subject = `timeZone ${JSON.stringify(timeZone)}`
  const name = canonicalTimeZone(timeZone)
  // `Etc/GMT+5` is an IANA name, and has the same meaning in every system.
  const offset = name === undefined ? offsetIn(timeZone) : undefined
  if (offset !== undefined)
    return `${subject} is ambiguous, because POSIX inverts the sign: use ${offset.iso} as in ISO 8601, ${offset.posix} as in POSIX, or an IANA name, such as Europe/Berlin, to follow daylight-saving time`
  const upper = timeZone.toUpperCase()
  const meant = zonesMeantBy(timeZone)
  if (meant.length > 0 && (name === undefined || misreadPattern.test(timeZone)))
    return `${subject} is an abbreviation, which systems read differently: use an IANA name, such as ${meant.join(' or ')}`
  // Only ICU has the SystemV zones, with the daylight-saving dates of the 1970s.
  if (name !== undefined && !name.startsWith('SystemV/')) return undefined
  const city = `/${upper.trim().replaceAll(' ', '_').replace(/^.*\//, '')}`
  const near = Intl.supportedValuesOf('timeZone').find((zone) => zone.toUpperCase().endsWith(city))
  return `${subject} is unknown: use an IANA name, such as ${near ?? 'Europe/Berlin'}`
}

/**
 * Returns why the SDK rejects an abbreviation that the broker would accept: it names several zones, or `Intl` gives it
 * no daylight-saving time.
 */
export function timeZoneAmbiguity(timeZone: string): string | undefined {
  if (!/^(AET|CST|EST|IST|MST|PST)$/i.test(timeZone)) return undefined
  return `timeZone ${JSON.stringify(timeZone)} is an abbreviation, which systems read differently: use an IANA name, such as ${zonesMeantBy(timeZone).join(' or ')}`
}

function zonesMeantBy(timeZone: string): readonly string[] {
  const upper = timeZone.toUpperCase()
  return abbreviations.find(([names]) => names.split(' ').includes(upper))?.slice(1) ?? []
}

/** Returns both readings of a name such as `GMT+1`. Undefined for other names, and for an offset of 0. */
function offsetIn(timeZone: string): { readonly iso: string; readonly posix: string } | undefined {
  const match = /^(?:etc\/)?(?:gmt|utc?) ?([+-])(\d\d?)(?::?(\d\d))?$/i.exec(timeZone)
  const [, sign, hours = '', minutes = '00'] = match ?? []
  if (Number(hours) + Number(minutes) === 0) return undefined
  const time = `${hours.padStart(2, '0')}:${minutes}`
  return { iso: `${sign ?? ''}${time}`, posix: `${sign === '+' ? '-' : '+'}${time}` }
}
