/** Generates the OpenAPI 3.1 document from the endpoint table. */
import { endpoints } from './endpoints.ts'
import { changeQuery, type Endpoint } from './endpoint.ts'
import { type Schema, text } from './json-schema.ts'
import { errorView } from './views.ts'

export function openApiDocument(): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const [name, endpoint] of Object.entries(endpoints)) {
    const [method = '', path = ''] = name.split(' ')
    paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(method, path, endpoint) }
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Sluice', version: '1' },
    // Relative to this document, so that it is also correct under the path prefix of a proxy.
    servers: [{ url: '../v1' }],
    security: [{}, { basic: [] }, { bearer: [] }],
    paths,
    components: {
      schemas: { Error: errorView },
      securitySchemes: {
        basic: { type: 'http', scheme: 'basic' },
        bearer: { type: 'http', scheme: 'bearer' },
      },
    },
  }
}

function operationOf(
  method: string,
  path: string,
  { summary, takes, gives, kind }: Endpoint,
): object {
  const { properties = {}, additionalProperties } = takes
  const query = method === 'GET' ? takes : kind === 'change' ? changeQuery : undefined
  const inQuery = Object.entries(query?.properties ?? {})
  const hasBody =
    method !== 'GET' && (Object.keys(properties).length > 0 || additionalProperties !== undefined)
  const events = 'follow' in properties && { 'text/event-stream': { schema: text } }
  return {
    operationId: `${method.toLowerCase()}${path.replaceAll(/\W+(\w?)/g, (_, first: string) => first.toUpperCase())}`,
    summary,
    parameters: [
      ...Array.from(path.matchAll(/\{(\w+)\}/g)).flatMap(([, name = '']) => [
        { name, in: 'path', required: true, schema: text },
        {
          name: `path.${name}`,
          in: 'query',
          description: `Replaces {${name}} if that is a hyphen. For names such as .. or a/b, which a URL path or a proxy cannot carry.`,
          schema: text,
        },
      ]),
      ...inQuery.map(([name, { description, ...schema }]) => ({
        name,
        in: 'query',
        description,
        schema,
      })),
    ],
    ...(hasBody && { requestBody: { required: true, content: contentOf(takes) } }),
    responses: {
      200: { description: 'Success.', content: { ...contentOf(gives), ...events } },
      default: {
        description: 'The request was rejected or failed.',
        content: contentOf({ $ref: '#/components/schemas/Error' }),
      },
    },
  }
}

function contentOf(schema: Schema | { readonly $ref: string }): object {
  return { 'application/json': { schema } }
}
