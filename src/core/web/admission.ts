/**
 * Decides who is let in at the HTTP port, from where a request comes and what its headers say of the page that sent it.
 * `edge/http` asks before it looks at a login or reads a body. Health and metrics do not pass here.
 */

/** An answer that is no success. `code` is for programs, `message` for people. */
export interface WebRefusal {
  readonly status: number
  readonly code: string
  readonly message: string
}

/** The rules of one node, from its settings. */
export interface DoorRules {
  /** Callers show a password or an access token. */
  readonly needsLogin: boolean
  /** Callers show a certificate. */
  readonly needsCertificate: boolean
  /** `http.anonymous.enable`, while a client listener takes unauthenticated clients too. */
  readonly allowsAnonymous: boolean
  /** The node has a certificate, so its port speaks TLS too. */
  readonly hasTls: boolean
  /** `http.remote.access.enable`. */
  readonly opensToOthers: boolean
  /** `http.plaintext.login.enable`. */
  readonly takesPlainLogins: boolean
  /** Names of this node, in small letters; `*` stands for any. */
  readonly hostNames: readonly string[]
}

/** The facts of one request. Headers that it lacks are ''. */
export interface Visit {
  readonly host: string
  readonly origin: string
  /** `Sec-Fetch-Site` and `Sec-Fetch-Dest`, which browsers set and pages cannot. */
  readonly fetchSite: string
  readonly fetchDest: string
  /** See `local-caller.ts`. */
  readonly isLocal: boolean
  readonly isEncrypted: boolean
  readonly hasCertificate: boolean
}

/** Nobody on the internet can own a name that ends so, nor one without a dot. */
const privateName = /^[^.]+$|\.(?:localhost|internal|svc|cluster\.local)$/
const address = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f:.]+\])$/

/**
 * Refuses what a browser asks for somebody else's page. With `isPage`, a link from elsewhere may open it in a window of its own: the
 * linking page sees nothing of that.
 */
export function refusalOfPage(
  rules: DoorRules,
  visit: Visit,
  isPage: boolean,
): WebRefusal | undefined {
  const host = visit.host.toLowerCase()
  const name = host.replace(/\.?(?::\d+)?$/, '')
  // A stranger's name that points here (DNS rebinding) has no certificate that this node could show.
  const isOwnName =
    visit.isEncrypted ||
    address.test(name) ||
    privateName.test(name) ||
    rules.hostNames.some((own) => own === '*' || own === name)
  if (!isOwnName)
    return forbidden(
      'UNKNOWN_HOST',
      `Unknown host name ${JSON.stringify(name.slice(0, 100))}: use the node’s IP address, or add the name to http.host.names.`,
    )
  if (isPage && visit.fetchDest === 'document') return undefined
  const isFramed = ['iframe', 'frame', 'embed', 'object'].includes(visit.fetchDest)
  // A proxy may write another Host, so the browser's own word counts first.
  const isOwnPage =
    visit.fetchSite === ''
      ? visit.origin === '' || visit.origin.toLowerCase().replace(/^https?:\/\//, '') === host
      : visit.fetchSite === 'same-origin' || visit.fetchSite === 'none'
  if (isOwnPage && !isFramed) return undefined
  return forbidden('FOREIGN_PAGE', 'Requests from other origins and from frames are not allowed.')
}

/** The rules for a request without credentials: with `http.anonymous.enable`, those of a cluster without authentication. */
export function anonymousRules(rules: DoorRules): DoorRules {
  return rules.allowsAnonymous ? { ...rules, needsLogin: false, needsCertificate: false } : rules
}

/** Denies a request for a local-only route that comes from another host or through a proxy. No credentials replace this check. */
export function refusalOfRemote(visit: Visit): WebRefusal | undefined {
  if (visit.isLocal) return undefined
  return forbidden(
    'LOCAL_ONLY',
    'This route is only available on the node’s own host: request 127.0.0.1 directly, without a proxy.',
  )
}

/** Refuses a caller whom no password would help. `isInvited`: it has the printed key, or asks for what is open to all machines. */
export function refusalOfCaller(
  rules: DoorRules,
  visit: Visit,
  isInvited: boolean,
): WebRefusal | undefined {
  if (rules.needsCertificate && !visit.hasCertificate)
    return forbidden(
      'CERTIFICATE_REQUIRED',
      'This cluster requires a client certificate: use HTTPS and present one.',
    )
  if (rules.needsLogin) {
    if (visit.isLocal || visit.isEncrypted || rules.takesPlainLogins) return undefined
    const next = rules.hasTls
      ? 'use HTTPS on the same port'
      : 'configure a SASL_SSL listener, or put a TLS-terminating proxy in front of this port and set http.plaintext.login.enable=true'
    return forbidden('TLS_REQUIRED', `Remote clients must authenticate over TLS: ${next}.`)
  }
  if (visit.isLocal || visit.hasCertificate || isInvited || rules.opensToOthers) return undefined
  return forbidden(
    'KEY_REQUIRED',
    'Authentication is disabled, so this node accepts only local requests: open the link that the node printed at startup, or set http.remote.access.enable=true.',
  )
}

function forbidden(code: string, message: string): WebRefusal {
  return { status: 403, code, message }
}
