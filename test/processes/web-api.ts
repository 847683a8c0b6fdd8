/** A test client for a node's JSON API. It validates every response against the endpoint's OpenAPI schema. */
import {
  type EndpointName,
  endpoints,
  type EndpointResponse,
  type EndpointRequest,
} from '../../src/protocol/http/core/endpoints.ts'
import { validate } from '../../src/protocol/http/core/json-schema.ts'
import { errorView } from '../../src/protocol/http/core/views.ts'

interface CallOptions<E extends EndpointName> {
  readonly name?: string
  readonly input?: EndpointRequest<E>
  readonly dryRun?: true
  /** The query of a change that confirms a dry run. */
  readonly confirms?: { readonly previewId: string; readonly repeat?: true }
}

export class WebApi {
  readonly #address: string
  readonly #headers: Readonly<Record<string, string>>

  /** `credentials` has the form `name:password`. */
  constructor(address: string, credentials?: string) {
    this.#address = address
    this.#headers =
      credentials === undefined
        ? {}
        : { authorization: `Basic ${Buffer.from(credentials).toString('base64')}` }
  }

  /** Calls an endpoint. On an error response, rejects with its status, code and message. */
  async call<E extends EndpointName>(
    endpoint: E,
    options: CallOptions<E> = {},
  ): Promise<EndpointResponse<E>> {
    const response = await this.#send(endpoint, options)
    const json: unknown = await response.json()
    const mismatch = validate(response.ok ? endpoints[endpoint].gives : errorView, json, 'answer')
    if (mismatch !== undefined) throw new Error(`${endpoint}: ${mismatch}`)
    if (response.ok) return json as EndpointResponse<E>
    const { code, message } = (json as { error: { code: string; message: string } }).error
    throw new Error(`${response.status} ${code} ${message}`)
  }

  /** Tails a topic and yields its server-sent events until the caller stops iterating. */
  async *follow(
    name: string,
    input: EndpointRequest<'GET /topics/{topic}/records'>,
  ): AsyncGenerator<{
    readonly event: string
    readonly id: string
    readonly json: Record<string, unknown>
  }> {
    const { body } = await this.#send('GET /topics/{topic}/records', {
      name,
      input: { ...input, follow: true },
    })
    let rest = ''
    for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const blocks = (rest + text).split('\n\n')
      rest = blocks.pop() ?? ''
      for (const block of blocks) {
        const [, event, id = '', data = ''] =
          /^event: (\w+)\n(?:id: (.*)\n)?data: (.*)$/.exec(block) ?? []
        if (event !== undefined)
          yield { event, id, json: JSON.parse(data) as Record<string, unknown> }
      }
    }
  }

  async #send<E extends EndpointName>(
    endpoint: E,
    { name = '', input, dryRun, confirms }: CallOptions<E>,
  ): Promise<Response> {
    const [method = '', path = ''] = endpoint.split(' ')
    const parameters = Object.entries(
      (method === 'GET' ? input : dryRun ? { dryRun } : confirms) ?? {},
    )
    const query = new URLSearchParams(
      parameters.map(([key, value]): [string, string] => [
        key,
        String(value as string | number | boolean),
      ]),
    )
    return fetch(
      `http://${this.#address}/api/v1${path.replace(/\{\w+\}/, encodeURIComponent(name))}?${query.toString()}`,
      {
        method,
        headers: this.#headers,
        ...(method !== 'GET' && { body: JSON.stringify(input ?? {}) }),
      },
    )
  }
}
