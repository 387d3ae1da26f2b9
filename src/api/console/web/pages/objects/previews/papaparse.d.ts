/** The part of papaparse that the console uses. Its published types would bring those of Node.js with them. */
declare module "papaparse" {
  interface Options {
    /** "" guesses it. */
    delimiter: string;
    /** The most rows to parse. */
    preview: number;
    skipEmptyLines: boolean;
  }
  const papa: { parse(text: string, options: Options): { data: string[][]; meta: { truncated: boolean } } };
  export default papa;
}
