/** Tests SASL authentication of users and nodes by `NodeAuthenticator`. */
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../../src/base/bytes.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { type UserCredentials } from '../../../src/cluster/metadata/core/image/image.ts'
import { systemPasswords } from '../../../src/host/system/security/system-passwords.ts'
import { ScramAuthenticator } from '../../../src/protocol/grpc/auth/client-authenticator.ts'
import { type SaslResult } from '../../../src/protocol/grpc/auth/sasl-messages.ts'
import { newCredential } from '../../../src/client/admin/security-admin.ts'
import { NodeAuthenticator } from '../../../src/node/security/node-authenticator.ts'
import { type Clock } from '../../../src/ports/clock.ts'
import {
  type Authenticator,
  type SaslExchange,
  type SaslStep,
} from '../../../src/ports/security/authenticator.ts'

/** A clock whose timers fire immediately. */
const clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  after: (_ms: number, call: () => void) => {
    queueMicrotask(call)
    return { cancel: () => undefined }
  },
} as unknown as Clock

async function authenticatorWith(
  hasUsers = true,
  passwords = systemPasswords,
  mechanisms = ['PLAIN'],
): Promise<Required<Authenticator>> {
  const credential = async (password: string): Promise<UserCredentials[keyof UserCredentials]> =>
    newCredential(systemPasswords, 'SCRAM-SHA-512', { password, iterations: 4096 })
  const users: Readonly<Record<string, UserCredentials>> = {
    ann: { 'SCRAM-SHA-512': (await credential('ann’s')) as never },
    node: { 'SCRAM-SHA-512': (await credential('in the log')) as never },
  }
  return new NodeAuthenticator({
    clock,
    passwords,
    nodes: { username: 'node', password: 'in the file' },
    user: (name) => users[name],
    awaitUsers: async () => Promise.resolve(hasUsers),
  }).accepting(mechanisms)
}

/** Authenticates with SCRAM as gRPC clients do. */
async function scram(
  authenticator: Authenticator,
  username: string,
  password: string,
): Promise<string> {
  let login: SaslExchange | undefined
  let principal: string | undefined
  const outcome = await new ScramAuthenticator({ username, password }).authenticate(
    async ({ mechanism, session, authBytes }): Promise<SaslResult> => {
      if (session === '') login = authenticator.begin(mechanism)
      const step: Outcome<SaslStep> | undefined = await login?.evaluate(authBytes)
      if (step?.ok !== true) return step ?? { ok: false, code: 'INVALID_REQUEST', message: '' }
      principal = step.value.principal
      return { ok: true, value: { session: 'one', authBytes: step.value.bytes, lifetimeMs: 0 } }
    },
  )
  return outcome.ok ? (principal ?? '') : outcome.code
}

async function plain(authenticator: Authenticator, text: string): Promise<string> {
  const outcome = await authenticator.begin('PLAIN')?.evaluate(utf8(text))
  if (outcome?.ok !== true) return outcome?.code ?? ''
  expect(textOf(outcome.value.bytes)).toBe('')
  return outcome.value.principal ?? ''
}

test('a user authenticates with the SCRAM mechanism of its credentials, and with PLAIN', async () => {
  const authenticator = await authenticatorWith()
  expect(await scram(authenticator, 'ann', 'ann’s')).toBe('User:ann')
  expect(await scram(authenticator, 'ann', 'other')).toBe('SASL_AUTHENTICATION_FAILED')
  expect(await scram(authenticator, 'bob', 'ann’s')).toBe('SASL_AUTHENTICATION_FAILED')
  for (let round = 0; round < 2; round++) {
    expect(await plain(authenticator, '\0ann\0ann’s')).toBe('User:ann')
    expect(await plain(authenticator, '\0ann\0other')).toBe('SASL_AUTHENTICATION_FAILED')
  }
  expect(await plain(authenticator, 'node\0ann\0ann’s')).toBe('SASL_AUTHENTICATION_FAILED')
  expect(await plain(authenticator, `\0ann\0${'x'.repeat(9000)}`)).toBe(
    'SASL_AUTHENTICATION_FAILED',
  )
})

test('nodes authenticate to each other before users are loaded, and regardless of the password in the metadata log', async () => {
  for (const authenticator of [await authenticatorWith(), await authenticatorWith(false)]) {
    expect(await scram(authenticator, 'node', 'in the file')).toBe('User:node')
    expect(await scram(authenticator, 'node', 'in the log')).toBe('User:node')
    expect(await scram(authenticator, 'node', 'a guess')).toBe('SASL_AUTHENTICATION_FAILED')
    expect(await plain(authenticator, '\0node\0in the file')).toBe('User:node')
  }
  expect(await scram(await authenticatorWith(false), 'ann', 'ann’s')).toBe('NOT_READY')
})

test('the inter-node password is hashed once, however many clients authenticate under that name', async () => {
  let hashedCount = 0
  const counting: typeof systemPasswords = {
    ...systemPasswords,
    salted: async (...what) => {
      hashedCount += 1
      return systemPasswords.salted(...what)
    },
  }
  const authenticator = await authenticatorWith(true, counting)
  const guesses = Array.from({ length: 20 }, async () => scram(authenticator, 'node', 'a guess'))
  expect(new Set(await Promise.all(guesses))).toEqual(new Set(['SASL_AUTHENTICATION_FAILED']))
  expect(await scram(authenticator, 'node', 'in the file')).toBe('User:node')
  expect(hashedCount).toBe(2) // one for each mechanism
})

test('logins under one name cannot fill the hashing queue for other users, and the excess is throttled', async () => {
  const passwords: typeof systemPasswords = {
    ...systemPasswords,
    salted: async (mechanism, password, salting) =>
      password === 'stale'
        ? new Uint8Array(64)
        : systemPasswords.salted(mechanism, password, salting),
  }
  const authenticator = await authenticatorWith(true, passwords)
  for (let round = 0; round < 2; round++) {
    const stale = Array.from({ length: 2100 }, async () => plain(authenticator, '\0node\0stale'))
    expect(await plain(authenticator, '\0ann\0ann’s')).toBe('User:ann')
    const codes = await Promise.all(stale)
    expect(new Set(codes)).toEqual(new Set(['SASL_AUTHENTICATION_FAILED', 'THROTTLED']))
    expect(codes.filter((code) => code !== 'THROTTLED')).toHaveLength(1000)
  }
})

test('if only access tokens are enabled, only the inter-node password is accepted', async () => {
  const authenticator = await authenticatorWith(true, systemPasswords, ['OAUTHBEARER'])
  expect(await scram(authenticator, 'ann', 'ann’s')).toBe('SASL_AUTHENTICATION_FAILED')
  expect(await authenticator.beginByPassword().evaluate(utf8('\0ann\0ann’s'))).toMatchObject({
    message: expect.stringContaining('only access tokens, not passwords') as string,
  })
  expect(await scram(authenticator, 'node', 'in the file')).toBe('User:node')
})
