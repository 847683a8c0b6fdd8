/**
 * An object store in S3 or an S3-compatible service, through the AWS SDK. The SDK resolves credentials as usual: from
 * environment variables, files, or the role of the pod or host. Its retries are disabled, because a repeated
 * conditional write would conflict with its own first attempt.
 *
 * Stores differ in the checksums and ETags that they accept. The first requests, which on a node are those of the
 * startup probe, find the forms that work. A request is sent again only after a rejection, which has had no effect.
 */
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32c } from '../../../base/crc32c.ts'
import { type ByteRange, type ObjectStore, type VersionedObject } from '../ports.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { optionalModule } from '../../../host/system/optional-module.ts'
import { ownEntry } from '../../../base/own-entry.ts'
import { isUntrustedCa } from '../../../host/tls/untrusted-ca.ts'

export interface S3Address {
  readonly url: string
  readonly endpoint: string
  readonly region: string
  readonly bucket: string
  /** Empty, or ends in `/`. */
  readonly prefix: string
}

type S3Command<T> = (input: object, options: { readonly abortSignal: AbortSignal }) => Promise<T>

/** The subset of the SDK that is used. Importing its type declarations would double the compile time. */
interface S3Client {
  readonly getObject: S3Command<{
    readonly Body: AsyncIterable<Uint8Array> & { readonly destroy: () => void }
    readonly ContentLength?: number
    readonly ContentRange?: string
    readonly ETag?: string
  }>
  readonly putObject: S3Command<{ readonly ETag?: string }>
  readonly deleteObject: S3Command<unknown>
  readonly listObjectsV2: S3Command<{
    readonly Contents?: readonly { readonly Key: string }[]
    readonly CommonPrefixes?: readonly { readonly Prefix: string }[]
    readonly NextContinuationToken?: string
  }>
}

const packageName = '@aws-sdk/client-s3'

/** The region that requests are signed for. Unless it is configured, it follows the store's responses. */
interface Region {
  name: string
  readonly isConfigured: boolean
}

type ChecksumAlgorithm = 'crc32c' | 'md5'

/** MD5 is computed in steps of this size, which block the event loop for about 2 ms each. */
const md5StepBytes = 1024 * 1024

interface S3Error {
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

export class S3Store implements ObjectStore {
  readonly url: string
  readonly #address: S3Address
  readonly #client: S3Client
  readonly #region: Region
  /** Undefined until a write has succeeded. */
  #checksum: ChecksumAlgorithm | undefined
  /** The form of ETag that `If-Match` needs. Undefined until such a write has succeeded. */
  #tagForm: 'verbatim' | 'unquoted' | undefined
  /** Until the store has responded once, a request without a response suggests a wrong endpoint. */
  #hasResponded = false

  private constructor(address: S3Address, client: S3Client, region: Region) {
    this.url = address.url
    this.#address = address
    this.#client = client
    this.#region = region
  }

  /** Rejects with an `ObjectStoreFault` of code `unusable` if the SDK is not installed. */
  static async open(address: S3Address): Promise<S3Store> {
    const sdk = (await optionalModule(packageName)) as
      | { readonly S3: new (options: object) => S3Client }
      | undefined
    if (sdk === undefined)
      throw new ObjectStoreFault(
        `${address.url} needs the optional package ${packageName}: install Sluice without --omit=optional`,
        'unusable',
      )
    const { endpoint } = address
    const regions = [address.region, process.env['AWS_REGION'], process.env['AWS_DEFAULT_REGION']]
    const configured = regions.find((name) => name !== undefined && name !== '')
    const region = { name: configured ?? 'us-east-1', isConfigured: configured !== undefined }
    const ignore = (): void => undefined
    const client = new sdk.S3({
      region: async () => Promise.resolve(region.name),
      ...(endpoint !== '' && { endpoint, forcePathStyle: true }),
      maxAttempts: 1,
      // Sluice computes its own checksums. The SDK's checksums use a body framing that many stores do not accept.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // Without a logger the SDK writes to the console, in between the node's JSON log lines.
      logger: { trace: ignore, debug: ignore, info: ignore, warn: ignore, error: ignore },
    })
    return new S3Store(address, client, region)
  }

  async get(key: string, signal: AbortSignal): Promise<VersionedObject | undefined> {
    return this.#download(key, undefined, signal)
  }

  async read(key: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return (await this.#download(key, range, signal))?.bytes
  }

  async put(key: string, slices: readonly Uint8Array[], abortSignal: AbortSignal): Promise<void> {
    const input = () => ({
      ...this.#locationOf(key),
      // With a stream body the SDK skips the SHA-256, which would block the event loop for 20 ms or more.
      Body: Readable.from(slices),
      ContentLength: slices.reduce((sum, { length }) => sum + length, 0),
    })
    await this.#wrapErrors(`writing ${key}`, [], async () =>
      this.#upload(input, slices, abortSignal),
    )
  }

  async swap(
    key: string,
    { bytes, version }: { readonly bytes: Uint8Array; readonly version: string | undefined },
    abortSignal: AbortSignal,
  ): Promise<string | undefined> {
    const write = async (condition: object): Promise<string | undefined> => {
      const input = () => ({ ...this.#locationOf(key), ...condition, Body: bytes })
      return this.#wrapErrors(`writing ${key}`, ['PreconditionFailed', 'NoSuchKey'], async () =>
        tagOf(await this.#upload(input, [bytes], abortSignal)),
      )
    }
    if (version === undefined) return write({ IfNoneMatch: '*' })
    const unquoted = version.replaceAll('"', '')
    if (this.#tagForm !== undefined)
      return write({ IfMatch: this.#tagForm === 'unquoted' ? unquoted : version })
    const written = await write({ IfMatch: version })
    if (written !== undefined) {
      this.#tagForm = 'verbatim'
      return written
    }
    // Some Ceph releases match only an ETag without quotes. Another store might ignore such a malformed condition, so
    // it is sent only to a store that has just rejected the object's current ETag.
    if ((await this.get(key, abortSignal))?.version !== version) return undefined
    const rewritten = await write({ IfMatch: unquoted })
    if (rewritten !== undefined) this.#tagForm = 'unquoted'
    return rewritten
  }

  async remove(key: string, abortSignal: AbortSignal): Promise<void> {
    await this.#wrapErrors(`removing ${key}`, ['NoSuchKey'], async () =>
      this.#client.deleteObject(this.#locationOf(key), { abortSignal }),
    )
  }

  async list(
    prefix: string,
    abortSignal: AbortSignal,
    onPage?: () => void,
  ): Promise<readonly string[]> {
    const { Bucket, Key: Prefix } = this.#locationOf(prefix)
    const keys: string[] = []
    let token: string | undefined
    do {
      const input = { Bucket, Prefix, Delimiter: '/', ContinuationToken: token }
      const page = await this.#wrapErrors(`listing /${prefix}`, [], async () =>
        this.#client.listObjectsV2(input, { abortSignal }),
      )
      keys.push(...(page?.Contents ?? []).map((object) => object.Key))
      keys.push(...(page?.CommonPrefixes ?? []).map((directory) => directory.Prefix))
      // The timeout restarts with each page, so it would not end such a listing.
      if (token !== undefined && page?.NextContinuationToken === token)
        throw new ObjectStoreFault(`${this.url} repeats a page when listing /${prefix}`, 'unusable')
      token = page?.NextContinuationToken
      onPage?.()
    } while (token !== undefined && token !== '')
    // Web consoles create an empty object for each directory name, which is dropped here.
    return keys
      .map((key) => key.slice(Prefix.length))
      .filter((name) => name !== '')
      .toSorted()
  }

  /** Every write has a checksum, which Object Lock requires. CRC32C is cheaper, but some stores know only MD5. */
  async #upload(
    input: () => object,
    slices: readonly Uint8Array[],
    abortSignal: AbortSignal,
  ): Promise<{ readonly ETag?: string }> {
    const send = async (algorithm: ChecksumAlgorithm): Promise<{ readonly ETag?: string }> => {
      const checksum = await checksumOf(algorithm, slices)
      const response = await this.#client.putObject({ ...input(), ...checksum }, { abortSignal })
      this.#checksum ??= algorithm
      return response
    }
    if (this.#checksum !== undefined) return send(this.#checksum)
    return send('crc32c').catch(async (cause: unknown) => {
      const error = s3ErrorOf(cause)
      if (!isPermanent(error) || ![400, 501].includes(error.status)) throw cause
      return send('md5')
    })
  }

  async #download(
    key: string,
    range: ByteRange | undefined,
    abortSignal: AbortSignal,
  ): Promise<VersionedObject | undefined> {
    const Range = range && `bytes=${range.position}-${range.position + range.length - 1}`
    return this.#wrapErrors(`reading ${key}`, ['NoSuchKey'], async () => {
      const response = await this.#client.getObject(
        { ...this.#locationOf(key), Range },
        { abortSignal },
      )
      const length = range?.length ?? response.ContentLength
      const chunks: Uint8Array[] = []
      let count = 0
      for await (const chunk of response.Body) {
        count += chunk.length
        // A store that ignores the range sends the entire object.
        if (count > (length ?? Infinity)) break
        chunks.push(chunk)
      }
      // `bytes 10-14/15`: the size of the object follows the slash.
      const objectBytes = Number(response.ContentRange?.split('/')[1])
      if (range !== undefined && objectBytes < range.position + range.length)
        throw this.#truncatedFault(`reading ${key}`)
      if (range !== undefined && response.ContentRange === undefined && count > range.length)
        throw new ObjectStoreFault(
          `${this.url} ignores the Range header: use a store, and a proxy, that support range requests`,
          'unusable',
        )
      if (count !== (length ?? count))
        throw new Error(`the response does not have the expected ${length ?? 0} bytes`)
      return { bytes: Buffer.concat(chunks), version: tagOf(response) }
    })
  }

  #truncatedFault(operation: string): ObjectStoreFault {
    return new ObjectStoreFault(
      `${operation} in ${this.url} failed: it is shorter than it was`,
      'damaged',
    )
  }

  #locationOf(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#address.bucket, Key: this.#address.prefix + key }
  }

  /** Converts SDK errors to `ObjectStoreFault`. Returns undefined for an error whose name is in `expected`. */
  async #wrapErrors<T>(
    operation: string,
    expected: readonly string[],
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    try {
      const result = await work().catch(async (cause: unknown) => {
        const error = s3ErrorOf(cause)
        if (this.#region.isConfigured || !isWrongRegion(error) || error.region === undefined)
          throw cause
        this.#region.name = error.region
        return work()
      })
      this.#hasResponded = true
      return result
    } catch (cause) {
      if (cause instanceof ObjectStoreFault) throw cause
      const error = s3ErrorOf(cause)
      this.#hasResponded ||= error.status > 0
      if (expected.includes(error.name)) return undefined
      if (error.name === 'InvalidRange') throw this.#truncatedFault(operation)
      throw faultOf(error, operation, { url: this.url, hasResponded: this.#hasResponded })
    }
  }
}

function tagOf({ ETag }: { readonly ETag?: string }): string {
  if (ETag === undefined) throw new Error('the response has no ETag')
  return ETag
}

/** Computes the checksum header. The store rejects an object whose bytes do not match it. */
async function checksumOf(
  algorithm: ChecksumAlgorithm,
  slices: readonly Uint8Array[],
): Promise<object> {
  if (algorithm === 'crc32c') {
    const bytes = Buffer.alloc(4)
    bytes.writeUInt32BE(slices.reduce((crc, slice) => crc32c(slice, crc), 0))
    return { ChecksumCRC32C: bytes.toString('base64') }
  }
  const hash = createHash('md5')
  for (const slice of slices)
    for (let position = 0; position < slice.length; position += md5StepBytes) {
      hash.update(slice.subarray(position, position + md5StepBytes))
      await nextTurn()
    }
  return { ContentMD5: hash.digest('base64') }
}

function s3ErrorOf(cause: unknown): S3Error {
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
function isPermanent({ name, status }: S3Error): boolean {
  if (transientNames.includes(name) || transientStatuses.includes(status)) return false
  return (status >= 300 && status < 500) || status === 501 || name === 'UntrustedCertificate'
}

/** Whether the request was signed for, or sent to, the wrong region. */
function isWrongRegion({ name, status }: S3Error): boolean {
  return status === 301 || name === 'AuthorizationHeaderMalformed'
}

/** A permanent rejection still has the code `failed`, because an operator can correct it while the node runs. */
function faultOf(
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
