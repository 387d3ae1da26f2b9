/** Tests with a costly matrix run a short form in `make test`, and all of it where LONG is set (`make cluster`). */
export const IS_LONG = Boolean(process.env["LONG"]);
