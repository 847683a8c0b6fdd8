/**
 * The catalog's OAuth token endpoint, for clients that cannot send a password with each request. The client ID and
 * secret are a user name and password, and the token stands for a session of this node's HTTP port.
 */
import { type WebRejection } from '../../../../protocol/http/core/admission.ts'
import { HttpError, type WebRequest, type WebResponse } from '../../../../protocol/http/routes.ts'
import { type ClusterAccess } from '../../../../app/web/cluster-access.ts'

/** Java clients refresh a token with a token exchange (RFC 8693). */
const grantTypes = ['client_credentials', 'urn:ietf:params:oauth:grant-type:token-exchange']
/** A session lasts longer, but not beyond a restart of the node. Clients that refresh in time recover from that. */
const refreshAfterSeconds = 300

export function authorizationOf(body: Uint8Array): string | undefined {
  const form = formOf(body)
  const secret = form.get('client_secret')
  if (secret === null) return undefined
  return `Basic ${Buffer.from(`${form.get('client_id') ?? ''}:${secret}`).toString('base64')}`
}

export async function issueToken(
  { body, authorization, caller, isRevoked }: WebRequest,
  { shared }: ClusterAccess,
): Promise<WebResponse> {
  if (!grantTypes.includes(formOf(body).get('grant_type') ?? ''))
    throw new HttpError(400, 'unsupported_grant_type', 'grant_type must be client_credentials.')
  // A session also grants what the printed key does, so a caller who proved nothing must not get one.
  const { rules, authenticator } = shared
  if (!rules.requiresCredentials || !authenticator.hasCredentials(authorization)) {
    const message = rules.requiresCredentials
      ? 'Send a user name as client_id and its password as client_secret.'
      : 'This cluster does not use SASL: connect without a client ID and secret.'
    throw new HttpError(400, 'invalid_request', message)
  }
  return Promise.resolve({
    json: {
      access_token: authenticator.createBearerToken(authorization, caller.principal, isRevoked),
      token_type: 'bearer',
      expires_in: refreshAfterSeconds,
      issued_token_type: 'urn:ietf:params:oauth:token-type:access_token',
    },
  })
}

/** The error format of RFC 6749, section 5.2. */
export function tokenErrorBody({ status, code, message }: WebRejection): unknown {
  const general = status === 401 ? 'invalid_client' : 'invalid_request'
  return { error: code === 'unsupported_grant_type' ? code : general, error_description: message }
}

function formOf(body: Uint8Array): URLSearchParams {
  return new URLSearchParams(Buffer.from(body).toString())
}
