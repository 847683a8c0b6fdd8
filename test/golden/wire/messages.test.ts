/**
 * Golden tests of every version of Kafka's requests, responses and headers, against bytes that Kafka's own classes
 * wrote.
 */
import { describe, expect, test } from 'vitest'
import { concatBytes } from '../../../src/base/bytes.ts'
import { codecOf, isFlexible } from '../../../src/protocol/kafka/core/codecs.ts'
import { readRequestHeader, writeResponseHeader } from '../../../src/protocol/kafka/core/header.ts'
import { WireReader } from '../../../src/protocol/kafka/core/reader.ts'
import { type Api } from '../../../src/protocol/kafka/core/schema.ts'
import * as cluster from '../../../src/protocol/kafka/core/schemas/cluster.ts'
import * as configs from '../../../src/protocol/kafka/core/schemas/configs.ts'
import * as groups from '../../../src/protocol/kafka/core/schemas/groups.ts'
import * as log from '../../../src/protocol/kafka/core/schemas/log.ts'
import * as offsets from '../../../src/protocol/kafka/core/schemas/offsets.ts'
import * as security from '../../../src/protocol/kafka/core/schemas/security.ts'
import * as shareGroups from '../../../src/features/queues/core/kafka/share-group-messages.ts'
import * as streamsGroups from '../../../src/features/streams/core/kafka/streams-group-messages.ts'
import * as topics from '../../../src/protocol/kafka/core/schemas/topics.ts'
import * as transactions from '../../../src/protocol/kafka/core/schemas/transactions.ts'
import { WireWriter } from '../../../src/protocol/kafka/core/writer.ts'
import { type Case, casesIn, checkCase, filesIn, fromHex, toHex } from './cases.ts'

interface HeaderCase extends Case {
  readonly headerVersion: number
}

interface MessageCases {
  readonly api: string
  readonly apiKey: number
  readonly versions: readonly [number, number]
  readonly request: readonly Case[]
  readonly response: readonly Case[]
  readonly requestHeader: readonly HeaderCase[]
  readonly responseHeader: readonly HeaderCase[]
  readonly unsupportedVersion?: readonly {
    readonly askedVersion: number
    readonly requestHeaderHex: string
    readonly responseHex: string
  }[]
}

const tables = [
  log,
  cluster,
  topics,
  configs,
  groups,
  offsets,
  transactions,
  security,
  shareGroups,
  streamsGroups,
]
const apis = new Map<number, Api>(
  tables.flatMap((table) => Object.values<Api>(table).map((api) => [api.key, api])),
)

function apiOf(key: number): Api {
  const api = apis.get(key)
  if (api === undefined) throw new Error(`no schema has API key ${key}`)
  return api
}

function isFlexibleRequest(apiKey: number, version: number): boolean {
  return isFlexible(apiOf(apiKey), version)
}

describe.each(filesIn('messages'))('%s', (file) => {
  const cases = casesIn(file) as MessageCases

  test('the schema has Kafka’s name and version range', () => {
    const { name, versions } = apiOf(cases.apiKey)
    const [from, to] = cases.versions
    expect([name, versions]).toEqual([cases.api, from === to ? `${from}` : `${from}-${to}`])
  })

  test.each(['request', 'response'] as const)(
    'every %s is decoded and encoded as in Kafka',
    (kind) => {
      const api = apiOf(cases.apiKey)
      for (const sample of cases[kind]) checkCase(api, api[kind], sample)
    },
  )

  test('headers are decoded and encoded as in Kafka', () => {
    for (const { version, json, hex } of cases.requestHeader) {
      const from = new WireReader(fromHex(hex))
      const header = readRequestHeader(from, isFlexibleRequest)
      expect(header).toEqual({
        apiKey: json['requestApiKey'],
        version,
        correlationId: json['correlationId'],
        clientId: json['clientId'] ?? undefined,
      })
      expect(from.remaining).toBe(0)
    }
    for (const { headerVersion, json, hex, unknownTags } of cases.responseHeader) {
      if (unknownTags !== undefined) continue // Sluice writes no tagged fields in headers.
      const to = new WireWriter()
      writeResponseHeader(to, json['correlationId'] as number, headerVersion > 0)
      expect(toHex(concatBytes(to.finish()))).toBe(hex)
    }
  })

  if (cases.unsupportedVersion === undefined) return
  test('an unsupported version gets a version 0 response', () => {
    const api = apiOf(cases.apiKey)
    for (const { askedVersion, requestHeaderHex, responseHex } of cases.unsupportedVersion ?? []) {
      const header = readRequestHeader(new WireReader(fromHex(requestHeaderHex)), isFlexibleRequest)
      expect(header.version).toBe(askedVersion)
      const to = new WireWriter()
      writeResponseHeader(to, header.correlationId, false)
      const [minVersion, maxVersion] = cases.versions
      const apiKeys = [{ apiKey: api.key, minVersion, maxVersion }]
      codecOf(api, api.response, 0).write(to, { errorCode: 35, apiKeys })
      expect(toHex(concatBytes(to.finish()))).toBe(responseHex)
    }
  })
})
