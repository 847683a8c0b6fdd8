/**
 * UTF-8 cannot encode a string that is not well-formed. `'😀'.slice(0, 1)` is a lone surrogate, which an encoder
 * silently replaces with U+FFFD, so two different keys would become the same key.
 */

/** The end of the error message for such a string. The caller prepends the name of the field. */
export const loneSurrogateMessage = 'contains a lone surrogate, which UTF-8 cannot encode'
