/** Tests the SCRAM client and server, and the base64 codec that they use. */
import { expect, test } from 'vitest'
import { fromBase64 } from '../../../../../src/base/base64.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { present } from '../../../../../src/base/assert.ts'
import {
  credentialOf,
  readClientFirst,
  ScramClient,
  type ScramCredential,
  type ScramMechanism,
  scramMechanisms,
  ScramServer,
} from '../../../../../src/protocol/core/security/scram.ts'
import { systemPasswords } from '../../../../../src/host/system/security/system-passwords.ts'

async function credential(
  mechanism: ScramMechanism,
  password: string,
  salt: Uint8Array,
): Promise<ScramCredential> {
  const salting = { salt, iterations: 4096 }
  const saltedPassword = await systemPasswords.salted(mechanism, password, salting)
  return credentialOf(systemPasswords, mechanism, { ...salting, saltedPassword })
}

test('the example exchange of RFC 7677 is reproduced exactly', async () => {
  const mechanism = 'SCRAM-SHA-256'
  const salt = present(fromBase64('W22ZaJ0SNY7soEsUEjb6gQ=='), 'the salt')
  const stored = await credential(mechanism, 'pencil', salt)
  const nonce = 'rOprNGfwEbeRWgbNEkqO'
  const client = new ScramClient(systemPasswords, { mechanism, username: 'user', nonce })
  expect(textOf(client.first())).toBe('n,,n=user,r=rOprNGfwEbeRWgbNEkqO')
  const server = new ScramServer(systemPasswords, {
    mechanism,
    salting: stored,
    nonce: '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0',
    first: present(readClientFirst(client.first()), 'a first message'),
  })
  const challenge = server.challenge()
  expect(textOf(challenge)).toBe(
    'r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096',
  )
  const salting = present(client.salting(challenge), 'the salt parameters')
  const salted = await systemPasswords.salted(mechanism, 'pencil', salting)
  const last = client.finish(challenge, salted)
  expect(textOf(last)).toBe(
    'c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=',
  )
  const serverFinal = present(server.finish(last, [stored]), 'a server-final-message')
  expect(textOf(serverFinal)).toBe('v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=')
  expect(client.verifyServer(serverFinal)).toBe(true)
  expect(client.verifyServer(utf8('v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='))).toBe(false)
})

test.each(scramMechanisms)('%s accepts only the correct password', async (mechanism) => {
  const stored = await credential(mechanism, 'gehe,im=ß', utf8('salt'))
  const authenticate = async (password: string): Promise<boolean> => {
    const client = new ScramClient(systemPasswords, { mechanism, username: 'a,b=c', nonce: 'abc' })
    const first = present(readClientFirst(client.first()), 'a first message')
    expect(first.username).toBe('a,b=c')
    const server = new ScramServer(systemPasswords, {
      mechanism,
      first,
      salting: stored,
      nonce: 'def',
    })
    const salted = await systemPasswords.salted(mechanism, password, stored)
    const serverFinal = server.finish(client.finish(server.challenge(), salted), [stored])
    return serverFinal !== undefined && client.verifyServer(serverFinal)
  }
  expect(await authenticate('gehe,im=ß')).toBe(true)
  expect(await authenticate('gehe,im=s')).toBe(false)
  expect(await authenticate('')).toBe(false)
})

test('malformed or unsupported SCRAM messages are rejected', () => {
  const read = (text: string): unknown => readClientFirst(utf8(text))
  expect(read('p=tls-unique,,n=user,r=abc')).toBeUndefined()
  expect(read('n,,n=us=er,r=abc')).toBeUndefined()
  expect(read('n,,n=user,r=abc,tokenauth=true')).toBeUndefined()
  expect(read('n,a=other,n=user,r=abc')).toBeUndefined()
  expect(read('n,a=user,n=user,r=abc')).toMatchObject({ username: 'user' })
  expect(readClientFirst(Uint8Array.of(255, 254))).toBeUndefined()
  const authenticate = { mechanism: 'SCRAM-SHA-256', username: 'user', nonce: 'abc' } as const
  const client = new ScramClient(systemPasswords, authenticate)
  expect(client.salting(utf8('r=abcdef,s=c2FsdA==,i=4096'))).toBeDefined()
  expect(client.salting(utf8('r=abcdef,s=c2FsdA==,i=1'))).toBeUndefined()
  expect(client.salting(utf8('r=xyzdef,s=c2FsdA==,i=4096'))).toBeUndefined()
  expect(client.salting(utf8('r=abc,s=c2FsdA==,i=4096'))).toBeUndefined()
})

test('base64 matches that of Node.js', () => {
  for (let length = 0; length < 50; length++) {
    const bytes = Uint8Array.from({ length }, (_, index) => (index * 77 + length * 31) & 255)
    const text = Buffer.from(bytes).toString('base64')
    expect(bytes.toBase64()).toBe(text)
    expect(fromBase64(text)).toEqual(bytes)
  }
  for (const text of ['a', 'ab=', 'ab==c', 'a b=', '-_==']) expect(fromBase64(text)).toBeUndefined()
})
