"""The public port: HTTP for viewers. `server` takes each request through its phases, which are the files beside it.

    parser → gate (with authorization and shedding) → objects (with admission, editor and delivery) → counting

The subfolders have the parts that these phases use.
"""
