"""A FastAPI service with a leader task, and exports whose progress a browser polls. Run any number of replicas:

    pip install fastapi uvicorn
    uvicorn exports:app

Then open http://localhost:8000.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from coxswain import BadRequest, NoNode, aio, op
from fastapi import FastAPI, HTTPException, Query
from fastapi.responses import HTMLResponse

PAGE = """<!doctype html><title>Exports</title><button>Export</button> <progress max="100" value="0"></progress><pre></pre>
<script>
const [button, bar, output] = document.querySelectorAll("button, progress, pre");
button.onclick = async () => {
  const {id} = await (await fetch("/exports?rows=50", {method: "POST"})).json();
  for (let state = "ready"; ["ready", "delayed", "claimed"].includes(state);) {
    const job = await (await fetch(`/exports/${id}`)).json();
    [state, bar.value, output.textContent] = [job.state, job.percent, job.result ?? job.error ?? job.state];
  }
};
</script>"""


async def export(job: aio.Item) -> None:
    rows, lines = int(job.text), []
    for row in range(1, rows + 1):
        await job.sleep(0.05)  # stands for a query; an abort or a timeout cancels the handler here
        lines.append(f"{row},{row * row}\n")
        await job.progress(str(100 * row // rows))
    await job.finish("".join(lines))  # stores the result and acknowledges the job in one write


async def sweep(hold: aio.Hold) -> None:
    while True:
        await hold.commit(op.incr("/sweeps"))  # rejected once another replica leads
        await hold.sleep(1)


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    stop = asyncio.Event()
    async with aio.Client() as client, asyncio.TaskGroup() as tasks:
        app.state.client = client
        tasks.create_task(client.lead("sweeper", sweep, stop=stop))
        tasks.create_task(client.consume("exports", export, concurrency=4, max_attempts=3, timeout=600, stop=stop))
        yield
        stop.set()


app = FastAPI(lifespan=lifespan)


@app.get("/", response_class=HTMLResponse)
async def page() -> str:
    return PAGE


@app.post("/exports")
async def start(rows: int = Query(ge=1, le=1000)) -> dict[str, str]:
    client: aio.Client = app.state.client
    job_id = await client.enqueue("exports", str(rows))
    return {"id": job_id.rpartition("/")[2]}  # the short form fits in a URL


@app.get("/exports/{job_id}")
async def status(job_id: str) -> dict[str, object]:
    client: aio.Client = app.state.client
    try:
        job = await client.job("exports", job_id, wait=0.25)  # returns early if the job ends
    except BadRequest as error:
        raise HTTPException(400, str(error)) from None
    return {
        "state": job.state,
        "percent": 100 if job.state == "finished" else int(job.progress or 0),
        "result": job.result and job.result.decode(),
        "error": job.errors[-1].error if job.errors else None,
    }


@app.delete("/exports/{job_id}", status_code=204)
async def abort(job_id: str) -> None:
    client: aio.Client = app.state.client
    try:
        await client.abort("exports", job_id)
    except BadRequest, NoNode:
        raise HTTPException(404) from None
