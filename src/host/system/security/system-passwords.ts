/** Implements the `Passwords` port with `node:crypto`: the hash functions and random bytes that SCRAM needs. */
import { createHash, createHmac, pbkdf2, randomBytes } from 'node:crypto'
import type { ScramMechanism } from '../../../protocol/core/security/scram.ts'
import type { Passwords } from '../../../ports/security/authenticator.ts'

const names: Readonly<Record<ScramMechanism, string>> = {
  'SCRAM-SHA-256': 'sha256',
  'SCRAM-SHA-512': 'sha512',
}
const saltedBytes: Readonly<Record<ScramMechanism, number>> = {
  'SCRAM-SHA-256': 32,
  'SCRAM-SHA-512': 64,
}

/** PBKDF2 takes milliseconds, so it runs on Node's thread pool. */
export const systemPasswords: Passwords = {
  hash: (mechanism, bytes) => createHash(names[mechanism]).update(bytes).digest(),
  hmac: (mechanism, key, bytes) => createHmac(names[mechanism], key).update(bytes).digest(),
  salted: async (mechanism, password, { salt, iterations }) =>
    new Promise((resolve, reject) => {
      const length = saltedBytes[mechanism]
      pbkdf2(password, salt, iterations, length, names[mechanism], (error, key) => {
        if (error === null) resolve(key)
        else reject(error)
      })
    }),
  random: (byteCount) => randomBytes(byteCount),
}
