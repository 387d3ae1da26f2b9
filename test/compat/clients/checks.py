"""Named checks for the suites written in Python: each goes on after a failure, and the last line has the counts."""
import sys
import traceback

CHECKS = []


def check(sentence):
    def register(function):
        CHECKS.append((sentence, function))
        return function
    return register


def main():
    passed = failed = 0
    for sentence, function in CHECKS:
        try:
            function()
            passed += 1
            print("ok   " + sentence)
        except Exception:
            failed += 1
            print("FAIL " + sentence)
            print("     " + traceback.format_exc().strip().replace("\n", "\n     "))
        sys.stdout.flush()
    print("%d passed, %d failed, 0 skipped" % (passed, failed))
    sys.exit(1 if failed else 0)
