/** An in-memory S3 server on loopback, with the documented or reported deviations of stores that cannot run in tests. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { type AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { crc32c } from '../../../../../src/base/crc32c.ts'

export interface S3Request {
  readonly method: string
  readonly key: string
  readonly headers: IncomingHttpHeaders
  readonly isList: boolean
}

export interface S3Response {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array
}

/** Returns a response, a changed request, or undefined to handle the request as Amazon S3 does. */
export type Deviation = (request: S3Request) => S3Response | S3Request | undefined

export function s3Error(status: number, code: string, message = 'No.'): S3Response {
  return { status, body: `<Error><Code>${code}</Code><Message>${message}</Message></Error>` }
}

export class S3Mock {
  readonly objects = new Map<string, Buffer>()
  readonly requests: S3Request[] = []
  deviation: Deviation = () => undefined
  readonly #server = createServer((incoming, outgoing) => {
    const url = new URL(incoming.url ?? '', 'http://127.0.0.1')
    const isList = url.searchParams.has('list-type')
    const key = url.searchParams.get('prefix') ?? url.pathname.replace(/^\/[^/]+\//, '')
    const request = { method: incoming.method ?? '', key, headers: incoming.headers, isList }
    buffer(incoming).then(
      (bytes) => {
        this.requests.push(request)
        const changed = this.deviation(request) ?? request
        const response = 'status' in changed ? changed : this.#handle(changed, bytes)
        outgoing.writeHead(response.status, response.headers).end(response.body)
      },
      () => outgoing.destroy(),
    )
  })

  /** Returns the endpoint. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections()
  }

  #handle(request: S3Request, bytes: Buffer): S3Response {
    const { method, key, headers, isList } = request
    if (method === 'PUT') return this.#put(request, bytes)
    if (method === 'DELETE') {
      this.objects.delete(key)
      return { status: 204 }
    }
    if (isList) {
      const keys = [...this.objects.keys()].filter((each) => each.startsWith(key))
      const contents = keys.map((each) => `<Contents><Key>${each}</Key></Contents>`)
      return { status: 200, body: `<ListBucketResult>${contents.join('')}</ListBucketResult>` }
    }
    const body = this.objects.get(key)
    if (body === undefined) return s3Error(404, 'NoSuchKey')
    const etag = tagOf(body)
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? []
    if (first === undefined) return { status: 200, headers: { etag }, body }
    return {
      status: 206,
      headers: { etag, 'content-range': `bytes ${first}-${last}/${body.length}` },
      body: body.subarray(Number(first), Number(last) + 1),
    }
  }

  #put({ key, headers }: S3Request, bytes: Buffer): S3Response {
    const { 'content-md5': md5, 'x-amz-checksum-crc32c': crc, 'if-match': expected } = headers
    if (md5 !== undefined && md5 !== createHash('md5').update(bytes).digest('base64'))
      return s3Error(400, 'BadDigest')
    if (typeof crc === 'string' && Buffer.from(crc, 'base64').readUInt32BE() !== crc32c(bytes))
      return s3Error(400, 'BadDigest')
    const old = this.objects.get(key)
    if (expected !== undefined && old === undefined) return s3Error(404, 'NoSuchKey')
    const differs = expected !== undefined && old !== undefined && expected !== tagOf(old)
    if (differs || (headers['if-none-match'] === '*' && old !== undefined))
      return s3Error(412, 'PreconditionFailed')
    this.objects.set(key, bytes)
    return { status: 200, headers: { etag: tagOf(bytes) } }
  }
}

function tagOf(bytes: Buffer): string {
  return `"${createHash('md5').update(bytes).digest('hex')}"`
}
