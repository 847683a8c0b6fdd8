/**
 * An object store in S3 or an S3-compatible service, through the AWS SDK. The SDK resolves credentials as usual: from
 * environment variables, files, or the role of the pod or host. Its retries are disabled, because a repeated
 * conditional write would conflict with its own first attempt.
 */
import { Readable } from 'node:stream'
import { crc32c } from '../../base/crc32c.ts'
import {
  type ByteRange,
  type ObjectStore,
  ObjectStoreFault,
  type VersionedObject,
} from '../../engine/ports/object-store.ts'
import { optionalModule } from '../system/optional-module.ts'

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
}

export class S3Store implements ObjectStore {
  readonly url: string
  readonly #address: S3Address
  readonly #client: S3Client

  private constructor(address: S3Address, client: S3Client) {
    this.url = address.url
    this.#address = address
    this.#client = client
  }

  /** Rejects with an `ObjectStoreFault` of code `unfit` if the SDK is not installed. */
  static async open(address: S3Address): Promise<S3Store> {
    const sdk = (await optionalModule(packageName)) as
      | { readonly S3: new (options: object) => S3Client }
      | undefined
    if (sdk === undefined)
      throw new ObjectStoreFault(
        `${address.url} needs the optional package ${packageName}: install Sluice without --omit=optional`,
        'unfit',
      )
    const { endpoint } = address
    const regions = [address.region, process.env['AWS_REGION'], process.env['AWS_DEFAULT_REGION']]
    const ignore = (): void => undefined
    const client = new sdk.S3({
      region: regions.find((region) => region !== undefined && region !== '') ?? 'us-east-1',
      ...(endpoint !== '' && { endpoint, forcePathStyle: true }),
      maxAttempts: 1,
      // Sluice computes its own checksums. The SDK's checksums use a body framing that many stores do not accept.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // Without a logger the SDK writes to the console, in between the node's JSON log lines.
      logger: { trace: ignore, debug: ignore, info: ignore, warn: ignore, error: ignore },
    })
    return new S3Store(address, client)
  }

  async get(key: string, signal: AbortSignal): Promise<VersionedObject | undefined> {
    return this.#download(key, undefined, signal)
  }

  async read(key: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return (await this.#download(key, range, signal))?.bytes
  }

  async put(key: string, slices: readonly Uint8Array[], abortSignal: AbortSignal): Promise<void> {
    const input = {
      ...this.#locationOf(key),
      // With a stream body the SDK skips the SHA-256, which would block the event loop for 20 ms or more.
      Body: Readable.from(slices),
      ContentLength: slices.reduce((sum, { length }) => sum + length, 0),
      ChecksumCRC32C: checksumOf(slices),
    }
    await this.#wrapErrors(`writing ${key}`, [], async () =>
      this.#client.putObject(input, { abortSignal }),
    )
  }

  async swap(
    key: string,
    { bytes, version }: { readonly bytes: Uint8Array; readonly version: string | undefined },
    abortSignal: AbortSignal,
  ): Promise<string | undefined> {
    const condition = version === undefined ? { IfNoneMatch: '*' } : { IfMatch: version }
    const input = { ...this.#locationOf(key), ...condition, Body: bytes }
    return this.#wrapErrors(`writing ${key}`, ['PreconditionFailed', 'NoSuchKey'], async () =>
      tagOf(await this.#client.putObject(input, { abortSignal })),
    )
  }

  async remove(key: string, abortSignal: AbortSignal): Promise<void> {
    await this.#wrapErrors(`removing ${key}`, ['NoSuchKey'], async () =>
      this.#client.deleteObject(this.#locationOf(key), { abortSignal }),
    )
  }

  async list(prefix: string, abortSignal: AbortSignal): Promise<readonly string[]> {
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
      token = page?.NextContinuationToken
    } while (token !== undefined && token !== '')
    // Web consoles create an empty object for each directory name, which is dropped here.
    return keys
      .map((key) => key.slice(Prefix.length))
      .filter((name) => name !== '')
      .toSorted()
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
      return await work()
    } catch (cause) {
      if (cause instanceof ObjectStoreFault) throw cause
      // A host name with several addresses fails with an AggregateError, whose own message is empty.
      const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause
      const { name, message } = first instanceof Error ? first : new Error(String(first))
      if (expected.includes(name)) return undefined
      if (name === 'InvalidRange') throw this.#truncatedFault(operation)
      if (name === 'NotImplemented')
        throw new ObjectStoreFault(
          `${this.url} does not implement a feature that ${operation} needs: ${message}`,
          'unfit',
        )
      const detail = message.replace(/\.$/, '')
      const reason = name === 'Error' ? detail : `${name}, ${detail}`
      const hint = Object.hasOwn(advice, name) ? `: ${advice[name]}` : ''
      throw new ObjectStoreFault(`${operation} in ${this.url} failed (${reason})${hint}`)
    }
  }
}

function tagOf({ ETag }: { readonly ETag?: string }): string {
  if (ETag === undefined) throw new Error('the response has no ETag')
  return ETag
}

/** Computes the CRC32C header. The store rejects an object whose bytes do not match it. */
function checksumOf(slices: readonly Uint8Array[]): string {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(slices.reduce((crc, slice) => crc32c(slice, crc), 0))
  return bytes.toString('base64')
}
