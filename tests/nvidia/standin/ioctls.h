/*
 * ioctls.h - the requests on the driver's nodes.
 *
 * Most are one of three: allocating an object or freeing it (objects.h), and a control request to
 * it (control.h). Their own status is in their parameters, and the ioctl succeeds.
 */
#ifndef STANDIN_IOCTLS_H
#define STANDIN_IOCTLS_H

/* `fd` is an open node (nodes.h). Returns 0 or -errno. */
int ioctls_serve(int fd, unsigned long request, void *argument);

#endif
