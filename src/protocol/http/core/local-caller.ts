/**
 * Defines a local caller for all routes of the HTTP port: a program on the node's host that connects directly.
 *
 * A proxy on the same host is detected by the headers that it adds, or by the Host header that it forwards. A proxy
 * that adds no header and rewrites Host is undetectable. Being local therefore never replaces authentication, and never
 * grants access to a secret.
 */

export interface HttpConnection {
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
  /** In lowercase. */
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

/** Returns true if the Host header names this port rather than a proxy in front of it. */
function isAddressedDirectly({ host, localAddress, localPort }: HttpConnection): boolean {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+?)\.?)(?::(\d+))?$/.exec(host) ?? []
  const name = unmapped((bracketed ?? plain ?? '').toLowerCase())
  // A loopback name may have any port, to allow `ssh -L` and `kubectl port-forward`.
  if (loopbackAddress.test(name) || /^(?:(?:.+\.)?localhost|0\.0\.0\.0|::)$/.test(name)) return true
  const isOwnPort = port === undefined ? [80, 443].includes(localPort) : Number(port) === localPort
  return isOwnPort && name !== '' && (!ipAddress.test(name) || name === unmapped(localAddress))
}

function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '')
}
