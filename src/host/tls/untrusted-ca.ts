/** Recognizes the error of a TLS client that does not trust the CA of the server's certificate. */
export function isUntrustedCa(error: Error): boolean {
  return 'code' in error && /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/.test(String(error.code))
}
