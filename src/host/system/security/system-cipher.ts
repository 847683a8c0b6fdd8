/**
 * Implements the `Cipher` port with AES-256-GCM. Each message has a random salt, from which HKDF-SHA-256 derives its
 * key and nonce.
 *
 *   salt (32 bytes) | ciphertext | tag (16 bytes)
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import type { Cipher } from '../../../ports/security/cipher.ts'

const algorithm = 'aes-256-gcm'
const saltBytes = 32
const keyBytes = 32
const nonceBytes = 12
const tagBytes = 16

export const systemCipher: Cipher = {
  encrypt: (key, plain) => {
    const salt = randomBytes(saltBytes)
    const cipher = createCipheriv(algorithm, ...derive(key, salt))
    return Buffer.concat([salt, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
  },
  decrypt: (key, encrypted) => {
    if (encrypted.length < saltBytes + tagBytes) return undefined
    const decipher = createDecipheriv(algorithm, ...derive(key, encrypted.subarray(0, saltBytes)))
    decipher.setAuthTag(encrypted.subarray(-tagBytes))
    const plain = decipher.update(encrypted.subarray(saltBytes, -tagBytes))
    try {
      return Buffer.concat([plain, decipher.final()])
    } catch {
      return undefined // The tag does not match.
    }
  },
}

/** Whitespace around the key is ignored, because a key that is read from a file usually ends in a line break. */
function derive(key: string, salt: Uint8Array): [key: Uint8Array, nonce: Uint8Array] {
  const derived = hkdfSync('sha256', key.trim(), salt, 'sluice-backup', keyBytes + nonceBytes)
  return [new Uint8Array(derived, 0, keyBytes), new Uint8Array(derived, keyBytes)]
}
