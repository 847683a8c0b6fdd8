/** Classifies the errors of the AWS SDK, and words them for the operator. */
import { ownEntry } from '../../../base/own-entry.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { isUntrustedCa } from '../../../host/tls/untrusted-ca.ts'

export interface S3Error {
  /** The S3 error code, or `HTTP 502` and the like for a response without one, such as a proxy's. */
  readonly name: string
  readonly message: string
  /** 0 if there was no response. */
  readonly status: number
  /** The region of the bucket, if the response names it. */
  readonly region: string | undefined
}

interface SdkError extends Error {
  readonly Code?: string
  readonly Region?: string
  readonly $response?: {
    readonly statusCode?: number
    readonly headers?: Readonly<Record<string, string | undefined>>
  }
}

/** Advice for the operator, by error name. */
const advice: Readonly<Record<string, string>> = {
  CredentialsProviderError:
    'give the node an IAM role, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  InvalidAccessKeyId: 'check AWS_ACCESS_KEY_ID',
  SignatureDoesNotMatch: 'check AWS_SECRET_ACCESS_KEY',
  AccessDenied:
    'the credentials need s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket',
  NoSuchBucket: 'create the bucket first',
  InvalidObjectState: 'a bucket lifecycle rule has archived the object, so restore it',
  PermanentRedirect: 'the bucket is in another region',
  AuthorizationHeaderMalformed: 'the bucket may be in another region',
  RequestTimeTooSkewed: 'synchronize the clock of this host',
  UntrustedCertificate: 'to trust the CA of the store, set NODE_EXTRA_CA_CERTS',
  'HTTP 413': 'raise the request size limit of the proxy, or lower remote.log.object.bytes',
}

/** Client errors that a later request may not get, although nothing was reconfigured. */
const transientNames = [
  ...['BadDigest', 'IncompleteBody', 'RequestTimeout', 'RequestTimeTooSkewed'],
  ...['ExpiredToken', 'TokenRefreshRequired'],
]
const transientStatuses = [307, 408, 409, 429, 499]

export function s3ErrorOf(cause: unknown): S3Error {
  // A host name with several addresses fails with an AggregateError, whose own message is empty.
  const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause
  const error: SdkError = first instanceof Error ? first : new Error(String(first))
  const { statusCode: status = 0, headers = {} } = error.$response ?? {}
  const named = headers['x-amz-bucket-region'] ?? error.Region ?? ''
  const region = /^[a-z\d-]{1,63}$/.test(named) ? named : undefined
  if (status >= 300 && error.Code === undefined && /^(Unknown|Error$|\d)/.test(error.name))
    return { name: `HTTP ${status}`, message: 'not an S3 response', status, region }
  const name = isUntrustedCa(error) ? 'UntrustedCertificate' : error.name
  return { name, message: error.message, status, region }
}

/** Whether the same request will be rejected until an operator changes something. It has had no effect. */
export function isPermanent({ name, status }: S3Error): boolean {
  if (transientNames.includes(name) || transientStatuses.includes(status)) return false
  return (status >= 300 && status < 500) || status === 501 || name === 'UntrustedCertificate'
}

/** Whether the request was signed for, or sent to, the wrong region. */
export function isWrongRegion({ name, status }: S3Error): boolean {
  return status === 301 || name === 'AuthorizationHeaderMalformed'
}

/** A permanent rejection still has the code `failed`, because an operator can correct it while the node runs. */
export function faultOf(
  error: S3Error,
  operation: string,
  { url, hasResponded }: { readonly url: string; readonly hasResponded: boolean },
): ObjectStoreFault {
  const { name, message, region } = error
  if (name === 'NotImplemented')
    return new ObjectStoreFault(
      `${url} does not implement a feature that ${operation} needs: ${message}`,
      'unusable',
    )
  const detail = message.replace(/\.$/, '')
  const reason = name === 'Error' ? detail : `${name}, ${detail}`
  const hint =
    isWrongRegion(error) && region !== undefined
      ? `the bucket is in the region ${region}`
      : ownEntry(advice, name)
  const permanence = isPermanent(error) ? '. The error is permanent until its cause is fixed' : ''
  return new ObjectStoreFault(
    `${operation} in ${url} failed (${reason})${permanence}${hint === undefined ? '' : `: ${hint}`}`,
    'failed',
    isPermanent(error) || !hasResponded,
  )
}
