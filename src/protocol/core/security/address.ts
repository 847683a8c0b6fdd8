/**
 * Normalizes the IP addresses in ACLs. An IPv6 address has many textual forms, and Java and Node.js use different ones.
 */

/**
 * Returns an address in the form that Node.js reports for peers, or undefined if the string is not an address (a host
 * name or subnet).
 */
export function normalizeAddress(text: string): string | undefined {
  if (isIpv4(text)) return text
  const groups = groupsOf(text)
  if (groups === undefined) return undefined
  const [first = 0, second = 0] = groups.slice(6)
  // An IPv4-mapped address such as ::ffff:10.0.0.1, which an IPv4 client has on a dual-stack socket.
  if (groups.slice(0, 5).every((group) => group === 0) && groups[5] === 0xffff)
    return [first >> 8, first & 255, second >> 8, second & 255].join('.')
  const written = groups.map((group) => group.toString(16)).join(':')
  // Compress the longest run of two or more zero groups, or the first such run in a tie (RFC 5952).
  const runs = [...written.matchAll(/(?<![^:])0(?::0)+(?![^:])/g)]
  const longest = runs.reduce<string>((best, [run]) => (run.length > best.length ? run : best), '')
  if (longest === '') return written
  const at = written.search(new RegExp(`(?<![^:])${longest}(?![^:])`))
  const before = written.slice(0, at).replace(/:$/, '')
  return `${before}::${written.slice(at + longest.length).replace(/^:/, '')}`
}

function isIpv4(text: string): boolean {
  const parts = text.split('.')
  return (
    parts.length === 4 &&
    parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256)
  )
}

/** Parses an IPv6 address into its eight 16-bit groups. */
function groupsOf(text: string): readonly number[] | undefined {
  const [, start = '', ipv4 = ''] = /^(.*:)(\d+\.\d+\.\d+\.\d+)$/.exec(text) ?? []
  if (ipv4 !== '' && !isIpv4(ipv4)) return undefined
  const [first = 0, second = 0, third = 0, fourth = 0] = ipv4.split('.').map(Number)
  const end = [first * 256 + second, third * 256 + fourth].map((group) => group.toString(16))
  const hexText = ipv4 === '' ? text : start + end.join(':')
  const halves = hexText.split('::')
  const [left = [], right = []] = halves.map((half) => (half === '' ? [] : half.split(':')))
  const missing = 8 - left.length - right.length
  const isComplete = halves.length === 1 ? missing === 0 : halves.length === 2 && missing > 0
  const groups = [...left, ...Array.from({ length: Math.max(0, missing) }, () => '0'), ...right]
  const isAddress = isComplete && groups.every((group) => /^[\da-f]{1,4}$/i.test(group))
  return isAddress ? groups.map((group) => Number.parseInt(group, 16)) : undefined
}
