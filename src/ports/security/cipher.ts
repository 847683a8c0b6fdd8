/** The port for authenticated encryption, which protects the credentials in a backup. Implemented by `host/system/security/system-cipher.ts`. */

export interface Cipher {
  /** `key` must be random, because it is not stretched like a password. */
  readonly encrypt: (key: string, plain: Uint8Array) => Uint8Array
  /** Returns undefined if the key is wrong or the bytes were changed. */
  readonly decrypt: (key: string, encrypted: Uint8Array) => Uint8Array | undefined
}
