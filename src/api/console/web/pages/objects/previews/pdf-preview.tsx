/** Shows a PDF page by page. pdf.js is loaded when the first one is opened. */
import { ChevronLeft, ChevronRight, ExternalLink } from "lucide-react";
import { useEffect, useRef, useState } from "react";
import { background } from "../../../api/background.ts";
import { messageOf } from "../../../api/errors.ts";
import { pathOf } from "../../../api/s3.ts";
import { s3Endpoint } from "../../../api/server.ts";
import { currentKeys } from "../../../api/session.ts";
import { presignedUrl } from "../../../api/sign.ts";
import { Button, IconButton } from "../../../ui/controls.tsx";
import { formatCount } from "../../../ui/format.ts";
import type { PreviewProps } from "./content.ts";
import type { PdfDocument } from "./pdf-document.ts";
import { Placeholder } from "./placeholder.tsx";

const LINK_SECONDS = 3600;
/** The widest that the stylesheet shows a page. */
const PAGE_PX = 960;
/** A page is drawn again when its width has changed by this much. */
const STEP_PX = 80;

export function PdfPreview({ bucket, entry }: PreviewProps) {
  const [pdf, setPdf] = useState<PdfDocument>();
  const [problem, setProblem] = useState<string>();
  const [page, setPage] = useState(1);
  const [file] = useState(entry); // a changed file gets a new preview

  useEffect(() => {
    const closing = new AbortController();
    import("./pdf-document.ts")
      .then(({ openPdf }) => openPdf(bucket, file, closing.signal))
      .then(setPdf, (error: unknown) => setProblem(messageOf(error)));
    return () => closing.abort();
  }, [bucket, file]);

  const turn = (to: number) => {
    setProblem(undefined);
    setPage(to);
  };

  return (
    <div className="preview-frame">
      {pdf === undefined || problem !== undefined ? (
        <Placeholder kind="document">{problem}</Placeholder>
      ) : (
        <Page key={page} pdf={pdf} number={page} onProblem={setProblem} />
      )}
      <footer>
        {pdf && pdf.pages > 1 && (
          <>
            <IconButton icon={ChevronLeft} label="Previous page" disabled={page === 1} onClick={() => turn(page - 1)} />
            <span role="status">
              Page {formatCount(page)} of {formatCount(pdf.pages)}
            </span>
            <IconButton
              icon={ChevronRight}
              label="Next page"
              disabled={page === pdf.pages}
              onClick={() => turn(page + 1)}
            />
          </>
        )}
        <Button
          kind="plain"
          small
          className="push"
          icon={ExternalLink}
          onClick={() => background(openInTab(bucket, entry.key))}
        >
          Open the PDF
        </Button>
      </footer>
    </div>
  );
}

function Page({ pdf, number, onProblem }: { pdf: PdfDocument; number: number; onProblem: (text: string) => void }) {
  const host = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(0);

  useEffect(() => {
    const element = host.current as HTMLElement;
    const measure = () => setWidth(Math.min(PAGE_PX, STEP_PX * Math.ceil(element.offsetWidth / STEP_PX)));
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  useEffect(() => {
    let isWanted = true;

    const show = async () => {
      const { canvas, text } = await pdf.draw(number, width * devicePixelRatio);
      canvas.textContent = text; // for screen readers
      if (isWanted) host.current?.replaceChildren(canvas);
    };

    if (width > 0) show().catch((error: unknown) => isWanted && onProblem(messageOf(error)));

    return () => {
      isWanted = false;
    };
  }, [pdf, number, width, onProblem]);

  return <section ref={host} className="preview tall sheet" aria-label={`Page ${number}`} tabIndex={0} />;
}

/**
 * Opens a PDF in a new tab. A browser's PDF viewer runs scripts, so it gets the S3 address. The forced type keeps HTML
 * from posing as a PDF.
 */
async function openInTab(bucket: string, key: string): Promise<void> {
  const query = { "response-content-type": "application/pdf", "response-content-disposition": "inline" };
  const request = { method: "GET", path: pathOf(bucket, key), query };
  open(await presignedUrl(await currentKeys(), request, LINK_SECONDS, s3Endpoint()), "_blank", "noopener");
}
