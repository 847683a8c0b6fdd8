/**
 * Parses listeners, and looks them up by name, both in the settings and among the endpoints of another node. Each node
 * advertises its listener names as spelled in its own `listeners` setting, and two of them may differ only in case.
 */

const portMax = 65_535
const listenerPattern = /^([A-Za-z][\w-]*):\/\/(?:\[([^\]]+)\]|([^:[\]]*)):(\d{1,5})$/

interface HostPort {
  /** An IPv6 address has no brackets. */
  readonly host: string
  readonly port: number
}

/** Parses `NAME://host:port`. An empty host means all interfaces. */
export function parseListener(
  text: string,
): (HostPort & { readonly listener: string }) | undefined {
  const [, listener, bracketed, plain = '', port] = listenerPattern.exec(text.trim()) ?? []
  if (listener === undefined || Number(port) > portMax) return undefined
  return { listener, host: bracketed ?? plain, port: Number(port) }
}

/** The name in an item of `listeners` or `advertised.listeners`. */
export function listenerNameOf(text: string): string {
  return parseListener(text)?.listener ?? ''
}

/** Whether a listener with this host binds to all interfaces, so that the host is no address to connect to. */
export function isWildcardHost(host: string): boolean {
  return ['', '0.0.0.0', '::'].includes(host)
}

/** Whether traffic to this host stays on the local host. Any name but `localhost` could resolve to another address. */
export function isLoopbackHost(host: string): boolean {
  return /^(?:localhost\.?|(?:::ffff:)?127(?:\.\d{1,3}){3}|::1|\[::1\])$/i.test(host)
}

/** Parses `host:port`. The brackets around an IPv6 address are optional. */
export function parseHostPort(text: string): HostPort | undefined {
  const [, host, port] = /^\[?([^\s/[\]]+?)\]?:(\d+)$/.exec(text.trim()) ?? []
  return host === undefined || Number(port) > portMax ? undefined : { host, port: Number(port) }
}

/**
 * Prefers an exact match. Otherwise returns the first case-insensitive match, since Kafka ignores case in listener
 * names.
 */
export function findListener<T extends string | { readonly listener: string }>(
  listeners: readonly T[],
  name: string,
): T | undefined {
  const nameOf = (candidate: T): string =>
    typeof candidate === 'string' ? candidate : candidate.listener
  return (
    listeners.find((candidate) => nameOf(candidate) === name) ??
    listeners.find((candidate) => nameOf(candidate).toUpperCase() === name.toUpperCase())
  )
}
