/**
 * Sends HTTP requests to an OAuth issuer, for its keys or for a token. Unlike `fetch`, it can trust a private CA for one
 * request. Redirects are not followed, because they could take credentials to another host.
 */
import { type IncomingMessage } from 'node:http'

export interface IssuerRequest {
  readonly timeoutMs: number
  /** The trusted CA certificates, as PEM. Default: the CAs that Node trusts. */
  readonly ca: string | undefined
  /** Makes the request a POST. */
  readonly form?: URLSearchParams
  readonly authorization?: string
}

export interface IssuerResponse {
  readonly status: number
  readonly text: string
}

const responseBytesMax = 4 * 1024 * 1024

/** Rejects if there is no complete response. The error's message may contain the URL. */
export async function requestIssuer(
  url: string,
  { timeoutMs, ca, form, authorization }: IssuerRequest,
): Promise<IssuerResponse> {
  const { request } =
    new URL(url).protocol === 'https:' ? await import('node:https') : await import('node:http')
  const headers = {
    accept: 'application/json, */*',
    'user-agent': 'sluice',
    connection: 'close',
    ...(authorization !== undefined && { authorization }),
    ...(form !== undefined && { 'content-type': 'application/x-www-form-urlencoded' }),
  }
  const options = {
    method: form === undefined ? 'GET' : 'POST',
    headers,
    signal: AbortSignal.timeout(timeoutMs),
    ...(ca !== undefined && { ca }),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, options, resolve).on('error', reject).end(form?.toString())
  })
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > responseBytesMax) throw new Error(`the response exceeds ${responseBytesMax} bytes`)
    chunks.push(chunk)
  }
  return { status: response.statusCode ?? 0, text: new TextDecoder().decode(Buffer.concat(chunks)) }
}
