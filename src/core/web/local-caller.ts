/**
 * The one definition of a local caller: a program on the node's host that connects directly. Every route of the HTTP port uses it.
 *
 * A proxy on the same host is recognized by its headers or by the Host header that it passes on. A proxy that adds no header and
 * rewrites Host cannot be recognized, so being local never replaces authentication and never gives access to a secret.
 */

export interface HttpConnection {
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
  /** In lower case. */
  readonly headerNames: readonly string[]
  /** The Host header. */
  readonly host: string
}

const proxyHeader =
  /^(?:forwarded|via|x-(?:original-)?forwarded(?:-.+)?|x-envoy-.+|(?:.+-)?(?:real|client|connecting)-ip)$/
const loopbackAddress = /^(?:127(?:\.\d{1,3}){3}|::1)$/
const ipAddress = /^[\d.]+$|:/

export function isLocalCaller(connection: HttpConnection): boolean {
  const remote = unmapped(connection.remoteAddress)
  const isSameHost =
    loopbackAddress.test(remote) || (remote !== '' && remote === unmapped(connection.localAddress))
  return (
    isSameHost &&
    !connection.headerNames.some((name) => proxyHeader.test(name)) &&
    isAddressedDirectly(connection)
  )
}

/** Whether the Host header names this port, and not a proxy in front of it. */
function isAddressedDirectly({ host, localAddress, localPort }: HttpConnection): boolean {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+?)\.?)(?::(\d+))?$/.exec(host) ?? []
  const name = unmapped((bracketed ?? plain ?? '').toLowerCase())
  // With any port, for `ssh -L` and `kubectl port-forward`.
  if (loopbackAddress.test(name) || /^(?:(?:.+\.)?localhost|0\.0\.0\.0|::)$/.test(name)) return true
  const isOwnPort = port === undefined ? [80, 443].includes(localPort) : Number(port) === localPort
  return isOwnPort && name !== '' && (!ipAddress.test(name) || name === unmapped(localAddress))
}

function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '')
}
