/**
 * Admission control for the HTTP port, based on a request's source address and on the headers that identify the page
 * that sent it. `protocol/http` runs these checks before it authenticates the caller or reads the body. Health checks
 * bypass them.
 */

/** An HTTP error response. `code` is machine-readable, and `message` is for users. */
export interface WebRejection {
  readonly status: number
  readonly code: string
  readonly message: string
}

/** A node's admission rules, derived from its settings. */
export interface AdmissionRules {
  /** Callers must present a password or an access token. */
  readonly requiresCredentials: boolean
  /** Callers must present a client certificate. */
  readonly requiresCertificate: boolean
  /** `http.anonymous.enable` is set, and a client listener also accepts unauthenticated clients. */
  readonly allowsAnonymous: boolean
  /** The node has a certificate, so the port also accepts TLS. */
  readonly hasTls: boolean
  /** `http.remote.access.enable`. */
  readonly allowsRemoteAccess: boolean
  /** `http.plaintext.auth.enable`. */
  readonly allowsPlaintextAuth: boolean
  /** `public-metrics` in `security.exceptions`. */
  readonly hasPublicMetrics?: boolean
  /** The node's host names, in lowercase. `*` matches any name. */
  readonly hostNames: readonly string[]
}

/** The properties of a request that admission depends on. A missing header is ''. */
export interface RequestInfo {
  readonly host: string
  readonly origin: string
  /** `Sec-Fetch-Site` and `Sec-Fetch-Dest`, which browsers set and scripts cannot forge. */
  readonly fetchSite: string
  readonly fetchDest: string
  /** See `local-caller.ts`. */
  readonly isLocal: boolean
  readonly isEncrypted: boolean
  readonly hasCertificate: boolean
}

/** Names without a dot, or with one of these suffixes, cannot be registered on the public internet. */
const privateName = /^[^.]+$|\.(?:localhost|internal|svc|cluster\.local)$/
const address = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f:.]+\])$/

/**
 * Denies DNS rebinding, cross-origin requests and framing. With `isPage`, a link on another site may open the page as a
 * top-level document, because the linking site cannot read it.
 */
export function checkOrigin(
  rules: AdmissionRules,
  request: RequestInfo,
  isPage: boolean,
): WebRejection | undefined {
  const host = request.host.toLowerCase()
  const name = host.replace(/\.?(?::\d+)?$/, '')
  // TLS rules out DNS rebinding, because this node has no certificate for an attacker's host name.
  const isKnownHost =
    request.isEncrypted ||
    address.test(name) ||
    privateName.test(name) ||
    rules.hostNames.some((own) => own === '*' || own === name)
  if (!isKnownHost)
    return forbidden(
      'UNKNOWN_HOST',
      `Unknown host name ${JSON.stringify(name.slice(0, 100))}: use the node’s IP address, or add the name to http.host.names.`,
    )
  if (isPage && request.fetchDest === 'document') return undefined
  const isFramed = ['iframe', 'frame', 'embed', 'object'].includes(request.fetchDest)
  // A proxy may rewrite Host, so the browser's Sec-Fetch-Site takes precedence.
  const isSameOrigin =
    request.fetchSite === ''
      ? request.origin === '' || request.origin.toLowerCase().replace(/^https?:\/\//, '') === host
      : request.fetchSite === 'same-origin' || request.fetchSite === 'none'
  if (isSameOrigin && !isFramed) return undefined
  return forbidden('FOREIGN_PAGE', 'Requests from other origins and from frames are not allowed.')
}

/**
 * Returns the rules for a request without credentials. With `http.anonymous.enable`, they are those of a cluster
 * without authentication.
 */
export function anonymousRules(rules: AdmissionRules): AdmissionRules {
  return rules.allowsAnonymous
    ? { ...rules, requiresCredentials: false, requiresCertificate: false }
    : rules
}

/** Whether a request may read `/metrics`, which names topics and groups, without any other check. */
export function isOpenScrape(rules: AdmissionRules, request: RequestInfo): boolean {
  const { requiresCredentials, requiresCertificate, hasPublicMetrics } = anonymousRules(rules)
  if (hasPublicMetrics === true || !(requiresCredentials || requiresCertificate)) return true
  return request.isLocal && checkOrigin(rules, request, true) === undefined
}

/**
 * Denies a request for a local-only route that comes from another host or through a proxy. Credentials do not override
 * this check.
 */
export function checkLocalOnly(request: RequestInfo): WebRejection | undefined {
  if (request.isLocal) return undefined
  return forbidden(
    'LOCAL_ONLY',
    'This route is only available on the node’s own host: request 127.0.0.1 directly, without a proxy.',
  )
}

/**
 * Denies a caller regardless of its password. `isExempt` means that the caller has the key printed at startup, or
 * requests a route that is open to all hosts.
 */
export function checkCaller(
  rules: AdmissionRules,
  request: RequestInfo,
  isExempt: boolean,
): WebRejection | undefined {
  if (rules.requiresCertificate && !request.hasCertificate)
    return forbidden(
      'CERTIFICATE_REQUIRED',
      'This cluster requires a client certificate: use HTTPS and present one.',
    )
  if (rules.requiresCredentials) {
    if (request.isLocal || request.isEncrypted || rules.allowsPlaintextAuth) return undefined
    const advice = rules.hasTls
      ? 'use HTTPS on the same port'
      : 'configure a SASL_SSL listener, or put a TLS-terminating proxy in front of this port and set http.plaintext.auth.enable=true'
    return forbidden('TLS_REQUIRED', `Remote clients must authenticate over TLS: ${advice}.`)
  }
  if (request.isLocal || request.hasCertificate || isExempt || rules.allowsRemoteAccess)
    return undefined
  return forbidden(
    'KEY_REQUIRED',
    'Authentication is disabled, so this node accepts only local requests: open the link that the node printed at startup, or set http.remote.access.enable=true.',
  )
}

function forbidden(code: string, message: string): WebRejection {
  return { status: 403, code, message }
}
